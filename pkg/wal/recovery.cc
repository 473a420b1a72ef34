#include "pkg/wal/recovery.h"

#include <algorithm>
#include <utility>

#include "fmt/format.h"
#include "pkg/base/damage.h"
#include "pkg/base/log_trouble.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/wal/segment_reader.h"

namespace kdb::wal {
namespace {

absl::Status Advised(const absl::Status& status) {
  if (!absl::IsDataLoss(status)) return status;
  absl::Status damaged = WithContext("raft log damaged", status);
  if (IsDamage(status)) return damaged;
  return absl::DataLossError(fmt::format(
      "{}. This replica's log lost durable data, so it may have lost votes and "
      "acknowledged entries: it must not rejoin the group. Check the disk, and {}. For file copies "
      "of running servers, see docs/disaster-recovery.md#start-from-file-copies",
      std::string(damaged.message()), kReplaceMember));
}

// A vote that was cut off with a torn tail may have been sent: it is kept. Remembering one that was
// not sent is harmless. Its commit index is about entries that are gone, perhaps others are in
// their place.
void Merge(const raft::HardState& found, raft::HardState* hard_state) {
  if (found.term > hard_state->term) {
    hard_state->term = found.term;
    hard_state->vote = found.vote;
  } else if (found.term == hard_state->term && hard_state->vote == raft::kNoNode) {
    hard_state->vote = found.vote;
  }
}

bool AddsMember(std::string_view entry) {
  raft::ConfChange change;
  return raft::DecodeConfChange(entry, &change) &&
         std::ranges::any_of(change.steps, [](const raft::ConfChange::Step& step) {
           return step.kind == raft::ConfChangeKind::kAddVoter ||
                  step.kind == raft::ConfChangeKind::kAddLearner;
         });
}

class Recovery {
 public:
  Recovery(const SegmentStore& store, const std::optional<DurableEnd>& noted,
           const Options& options)
      : store_(store), noted_(noted), options_(options) {}

  absl::StatusOr<RecoveredLog> Run() {
    std::vector<uint64_t> ids = store_.found();
    KDB_RETURN_IF_ERROR(CheckNewestSegment(&ids));
    if (!ids.empty()) KDB_RETURN_IF_ERROR(ReplayChain(std::move(ids)));
    if (noted_ && !log_.accepted_loss.empty()) LeaveLostTerms(noted_->term);
    return std::move(log_);
  }

 private:
  // OK if the caller accepts the loss. Recovery then goes on with what is left.
  absl::Status LostEnd(const absl::Status& damage) {
    if (!options_.accept_lost_end) return WithContext(kLostLogEnd, damage);
    if (log_.accepted_loss.empty()) log_.accepted_loss = std::string(damage.message());
    return absl::OkStatus();
  }

  // New entries must not get the index and term of lost ones. A sole member enters one term per
  // start, and each start notes the term before.
  void LeaveLostTerms(raft::Term noted) {
    log_.hard_state.term = std::max(log_.hard_state.term, noted + 1);
    log_.next.hard_state = log_.hard_state;
  }

  // No release removes a segment before a later one is durable, so the highest id never falls.
  // Drops the newest from `ids` if it has no header and that is accepted.
  absl::Status CheckNewestSegment(std::vector<uint64_t>* ids) {
    if (noted_ && (ids->empty() || ids->back() < noted_->segment) &&
        !KDB_MUTANT(lost_segment_unnoticed)) {
      KDB_RETURN_IF_ERROR(LostEnd(DamageError(
          fmt::format("{} is missing, although the log was durable there up to entry {}",
                      store_.PathOf(noted_->segment), noted_->last_index))));
    }
    if (ids->empty() && options_.must_exist) {
      const absl::Status missing = absl::DataLossError(fmt::format(
          "{}: all its segments are missing, although the log was created before", store_.dir()));
      return LostEnd(missing);
    }
    if (ids->empty()) return absl::OkStatus();
    absl::Status loaded = store_.Load(ids->back()).status();
    if (!IsDamage(loaded)) return loaded;
    KDB_RETURN_IF_ERROR(LostEnd(loaded));
    log_.garbage.push_back(ids->back());
    ids->pop_back();
    return absl::OkStatus();
  }

  // The records of the newest segment end at `stop`. If an earlier segment is noted, its successor
  // vouches for it.
  absl::Status CheckNotedEnd(const Segment& newest, uint64_t stop) {
    if (!noted_ || stop >= noted_->offset || KDB_MUTANT(lost_blocks_unnoticed)) {
      return absl::OkStatus();
    }
    const bool same =
        noted_->segment == newest.header.id && noted_->incarnation == newest.header.incarnation;
    if (!same && !KDB_MUTANT(noted_end_of_any_segment)) return absl::OkStatus();
    return LostEnd(Bad(newest, stop,
                       fmt::format("the log ends with entry {}, although it was durable up to "
                                   "offset {} and entry {}",
                                   log_.index.last_index(), noted_->offset, noted_->last_index)));
  }

  absl::Status ReplayChain(std::vector<uint64_t> ids) {
    KDB_RETURN_IF_ERROR(FollowChain(std::move(ids)));
    const SegmentHeader& oldest = log_.segments.front()->header;
    log_.index.Reset(oldest.prev_index, oldest.prev_term);
    for (size_t i = 0; i < log_.segments.size(); ++i) {
      KDB_RETURN_IF_ERROR(ReplayHeader(*log_.segments[i]));
      bool newest = i + 1 == log_.segments.size();
      KDB_RETURN_IF_ERROR(
          newest ? ReplayNewest(*log_.segments[i])
                 : ReplaySealed(*log_.segments[i], log_.segments[i + 1]->header.prev_end));
    }
    KDB_RETURN_IF_ERROR(CheckWhole());
    PrepareNext();
    return absl::OkStatus();
  }

  // From the newest segment back to the first that has no predecessor, or whose predecessor was
  // cut.
  absl::Status FollowChain(std::vector<uint64_t> ids) {
    uint64_t id = ids.back();
    for (;;) {
      KDB_ASSIGN_OR_RETURN(std::shared_ptr<Segment> segment, store_.Load(id));
      while (!ids.empty() && ids.back() > id) {  // left behind by an earlier recovery
        log_.garbage.push_back(ids.back());
        ids.pop_back();
      }
      ids.pop_back();
      uint64_t prev = segment->header.prev_id;
      if (prev >= id) return Bad(*segment, 40, "a segment follows a later one");
      log_.segments.push_front(std::move(segment));
      id = prev;
      bool there = std::binary_search(ids.begin(), ids.end(), id);
      if (there) continue;
      KDB_RETURN_IF_ERROR(CheckStart(ids, id));
      log_.garbage.insert(log_.garbage.end(), ids.begin(), ids.end());
      return absl::OkStatus();
    }
  }

  // `prev`, the predecessor of the oldest segment, is not there. Segments are cut oldest first, so
  // none below it may be left, unless a reset (prev 0) put an end to them all.
  absl::Status CheckStart(const std::vector<uint64_t>& older, uint64_t prev) {
    if (prev == 0 || older.empty() || older.front() > prev) return absl::OkStatus();
    return absl::DataLossError(fmt::format("{} is missing, offset 0, although the older {} exists",
                                           store_.PathOf(prev), store_.PathOf(older.front())));
  }

  absl::Status ReplayHeader(const Segment& segment) {
    const SegmentHeader& header = segment.header;
    log_.hard_state = header.hard_state;
    if (header.prev_index != log_.index.last_index() ||
        log_.index.TermAt(header.prev_index).value_or(header.prev_term) != header.prev_term) {
      return Bad(
          segment, 56,
          fmt::format(
              "the segment follows entry {} of term {}, but the one before ends with entry {}",
              header.prev_index, header.prev_term, log_.index.last_index()));
    }
    entries_ = 0;
    durable_ = kFirstRecord;
    return absl::OkStatus();
  }

  absl::Status ReplaySealed(const Segment& segment, uint64_t end) {
    SegmentReader reader(segment);
    KDB_RETURN_IF_ERROR(reader.Load(end));
    KDB_ASSIGN_OR_RETURN(uint64_t stop, reader.Walk(SinkFor(segment)));
    if (stop >= end) return absl::OkStatus();
    return Bad(
        segment, stop,
        fmt::format(
            "bad record, although the next segment says that everything below {} was durable",
            end));
  }

  absl::Status ReplayNewest(const Segment& segment) {
    SegmentReader reader(segment);
    if (const absl::Status loaded = reader.Load(segment.header.file_bytes); !loaded.ok()) {
      KDB_RETURN_IF_ERROR(IsDamage(loaded) ? LostEnd(loaded) : loaded);
      KDB_RETURN_IF_ERROR(reader.LoadPadded(segment.header.file_bytes));
    }
    KDB_ASSIGN_OR_RETURN(uint64_t stop, reader.Walk(SinkFor(segment)));
    SegmentReader::Beyond beyond = reader.LookBeyond(stop);
    if (beyond.durable > stop) {
      KDB_RETURN_IF_ERROR(LostEnd(
          Bad(segment, stop,
              fmt::format(
                  "bad record, although the record at {} says that everything below {} was durable",
                  beyond.witness, beyond.durable))));
    }
    KDB_RETURN_IF_ERROR(CheckNotedEnd(segment, stop));
    for (const raft::HardState& found : beyond.hard_states) Merge(found, &log_.hard_state);
    log_.dropped_tail_bytes = beyond.end - stop;
    log_.last_end = stop;
    // A process may have died before its sync, or of it, while the system lived on: the next header
    // will claim this durable.
    if (KDB_MUTANT(recovered_tail_not_synced)) return absl::OkStatus();
    return reader.WriteAgain(durable_, stop);
  }

  SegmentReader::Sink SinkFor(const Segment& segment) {
    return [this, &segment](const FoundRecord& record) { return Replay(segment, record); };
  }

  absl::Status Replay(const Segment& segment, const FoundRecord& record) {
    const RecordHeader& header = record.header;
    durable_ = std::max<uint64_t>(durable_, header.durable);
    if (header.type == RecordType::kHardState) {
      log_.hard_state = RecordCodec::DecodeHardState(header, record.body);
    } else if (header.type == RecordType::kEntry) {
      ++entries_;
      EntryPosition position{.term = header.term,
                             .segment = static_cast<uint32_t>(segment.header.id),
                             .offset = static_cast<uint32_t>(record.offset),
                             .body_bytes = header.body_bytes};
      if (!log_.index.Put(header.index, position)) {
        return Bad(segment, record.offset,
                   fmt::format("entry {} follows entry {}", header.index, log_.index.last_index()));
      }
      while (!changes_.empty() && changes_.back() >= header.index) changes_.pop_back();
      if (header.entry_type == raft::EntryType::kConfChange) {
        changes_.push_back(header.index);
        if (AddsMember(record.body)) log_.last_added_member = header.index;
      }
    }
    return absl::OkStatus();
  }

  absl::Status CheckWhole() {
    if (log_.index.last_index() >= log_.index.base_index()) return absl::OkStatus();
    return Bad(*log_.segments.back(), log_.last_end,
               fmt::format("the log ends with entry {}, below its start {}",
                           log_.index.last_index(), log_.index.base_index()));
  }

  void PrepareNext() {
    const Segment& newest = *log_.segments.back();
    // What is written next must not find itself committed.
    log_.hard_state.commit = std::min(log_.hard_state.commit, log_.index.last_index());
    // The commit index that came with a change of members may be torn off, too, but a leader logs
    // one only when the one before is committed. A node that forgot it could be elected under a
    // configuration two changes old, whose majorities need not meet those of the present one.
    if (changes_.size() > 1) {
      log_.hard_state.commit = std::max(log_.hard_state.commit, changes_[changes_.size() - 2]);
    }
    // The hard state that came with the last entries may be torn off. This node did not vote in
    // their term: it would have written that before.
    const raft::Term last_term = *log_.index.TermAt(log_.index.last_index());
    if (last_term > log_.hard_state.term) {
      log_.hard_state.term = last_term;
      log_.hard_state.vote = raft::kNoNode;
    }
    if (entries_ == 0) {  // the new segment repeats all that this one says
      log_.next = newest.header;
      log_.garbage.insert(log_.garbage.begin(), newest.header.id);
      log_.segments.pop_back();
    } else {
      log_.next.prev_id = newest.header.id;
      log_.next.prev_end = log_.last_end;
    }
    log_.next.prev_index = log_.index.last_index();
    log_.next.prev_term = last_term;
    log_.next.hard_state = log_.hard_state;
  }

  static absl::Status Bad(const Segment& segment, uint64_t offset, std::string_view what) {
    return DamageError(fmt::format("{}, offset {}: {}", segment.path, offset, what));
  }

  const SegmentStore& store_;
  const std::optional<DurableEnd> noted_;
  const Options& options_;
  RecoveredLog log_;
  std::vector<raft::Index> changes_;  // of members, that nothing superseded
  // Of the segment replayed last:
  uint64_t entries_ = 0;
  uint64_t durable_ = 0;  // all below was synced: its records say so
};

}  // namespace

absl::StatusOr<RecoveredLog> RecoverLog(const SegmentStore& store,
                                        const std::optional<DurableEnd>& noted,
                                        const Options& options) {
  absl::StatusOr<RecoveredLog> log = Recovery(store, noted, options).Run();
  if (!log.ok()) return Advised(log.status());
  return log;
}

absl::StatusOr<raft::Index> LastAddedMember(FileSystem& fs, const std::string& dir,
                                            Options options) {
  options.accept_lost_end = true;
  KDB_ASSIGN_OR_RETURN(const auto store, SegmentStore::Open(fs, dir, options));
  KDB_ASSIGN_OR_RETURN(const RecoveredLog log, RecoverLog(*store, std::nullopt, options));
  return log.last_added_member;
}

}  // namespace kdb::wal
