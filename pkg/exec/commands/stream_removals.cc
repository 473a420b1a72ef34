// Removes entries with regard to consumer groups: trimming, XDELEX and XACKDEL.
#include <algorithm>
#include <vector>

#include "pkg/exec/commands/stream_commands.h"

namespace kdb::exec {
namespace {

using redis::StreamRefs;

// With "~", entries stay until they would fill one of Redis's nodes. Most XADDs then leave the
// oldest pages alone.
constexpr uint64_t kTrimStep = 100;
constexpr uint64_t kTrimStepBytes = 4 << 10;
constexpr uint64_t kAddsPerWeighing = 16;
// Redis's default LIMIT. It bounds "~" with DELREF or ACKED, whose work grows with the entries.
constexpr uint64_t kDefaultTrimLimit = 10'000;

// These numbers decide results, so they stay fixed when the classes change.
constexpr size_t kBytesPerOpenGroup = 96;
constexpr size_t kBytesPerRun = 16;

// The replies for one id.
constexpr int64_t kEntryMissing = -1;
constexpr int64_t kEntryDeleted = 1;
constexpr int64_t kEntryNeeded = 2;

// All consumer groups of a stream. A group needs its pending entries, and those it has yet to read.
class StreamGroups {
 public:
  StreamGroups(Work& work, Stream& stream) : work_(work), stream_(stream) {
    const Ranks ranks = stream.Groups();
    for (uint64_t rank = ranks.first; rank < ranks.last; ++rank) {
      const Stream::Group& group = groups_.emplace_back(stream.GroupAt(rank));
      work.Hold(kBytesPerOpenGroup + group.name.size());
      read_by_all_ = std::min(read_by_all_, group.last_delivered);
    }
  }

  bool Need(StreamId id) {
    return id > read_by_all_ || std::ranges::any_of(groups_, [&](const Stream::Group& group) {
             return stream_.FindPending(group, id).has_value();
           });
  }

  // Returns whether the id was pending in any group.
  bool Forget(StreamId id) {
    bool was_pending = false;
    for (const Stream::Group& group : groups_) was_pending |= stream_.Acknowledge(group, id);
    return was_pending;
  }

  // Forgets the entries in the interval. As in Redis, ids whose entries went earlier stay pending.
  void ForgetEntries(const redis::StreamInterval& interval) {
    for (const Stream::Group& group : groups_) {
      for (Ranks left = stream_.Pendings(group, nullptr, interval); left.size() > 0;) {
        const StreamId id = stream_.IdAt(left.first);
        stream_.Find(id) && stream_.Acknowledge(group, id) ? --left.last : ++left.first;
      }
    }
  }

  // Returns the first `most` of these entries that no group needs, as runs in ascending order.
  std::vector<Ranks> Unneeded(Ranks entries, uint64_t most) {
    const uint64_t end = std::min(entries.last, stream_.Entries({.last = read_by_all_}).last);
    std::vector<Ranks> pendings, runs;
    const redis::StreamInterval existing{.first = stream_.first_id()};
    for (const Stream::Group& group : groups_) {
      pendings.push_back(stream_.Pendings(group, nullptr, existing));
    }
    for (uint64_t rank = entries.first; rank < end && most > 0;) {
      const StreamId id = stream_.IdAt(rank);
      const std::optional<StreamId> pending = SkipTo(id, pendings);
      if (pending == id) {
        ++rank;
        continue;
      }
      const uint64_t stop = pending ? stream_.Entries({.first = *pending}).first : end;
      work_.Hold(kBytesPerRun);
      const Ranks run = runs.emplace_back(FirstOf({rank, std::min(stop, end)}, most));
      most -= run.size();
      rank = run.last;
    }
    return runs;
  }

 private:
  // Drops the ids below `id` from each group's ranks, and returns the lowest one that is left.
  std::optional<StreamId> SkipTo(StreamId id, std::vector<Ranks>& pendings) {
    work_.Spend(std::ssize(pendings));
    std::optional<StreamId> lowest;
    for (Ranks& left : pendings) {
      for (; left.size() > 0; ++left.first) {
        const StreamId next = stream_.IdAt(left.first);
        if (next < id) continue;
        lowest = std::min(next, lowest.value_or(next));
        break;
      }
    }
    return lowest;
  }

  Work& work_;
  Stream& stream_;
  std::vector<Stream::Group> groups_;
  StreamId read_by_all_ = redis::kMaxStreamId;
};

// Whether these surplus entries fill a step. `added` has the fields of XADD's entry, and is empty
// for XTRIM. Most XADDs take them to be as large as their own entry, so they read no further page.
bool FillTrimStep(Stream& stream, Ranks entries, redis::ArgSpan added) {
  uint64_t added_bytes = 0;
  for (const std::string_view field : added) added_bytes += 1 + field.size();
  if (added_bytes * entries.size() >= kTrimStepBytes) return true;
  if (!added.empty() && entries.size() % kAddsPerWeighing != 1) return false;
  uint64_t bytes = 0;
  for (uint64_t rank = entries.first; rank < entries.last && bytes < kTrimStepBytes; ++rank) {
    bytes += stream.BytesAt(rank);
  }
  return bytes >= kTrimStepBytes;
}

// Removes up to `most` of these entries, but none that a group needs. Returns how many.
uint64_t TrimAcked(Work& work, Stream& stream, Ranks entries, uint64_t most) {
  std::vector<Ranks> runs = StreamGroups(work, stream).Unneeded(entries, most);
  uint64_t removed = 0;
  // The last run goes first, so the ranks of the others stay valid.
  for (; !runs.empty(); runs.pop_back()) {
    stream.Erase(runs.back());
    removed += runs.back().size();
  }
  return removed;
}

// Deletes the entries of one XDELEX or XACKDEL.
class EntryDeleter {
 public:
  EntryDeleter(Call& call, Stream& stream, StreamRefs refs)
      : call_(call), stream_(stream), refs_(refs) {
    if (refs != StreamRefs::kKeep) groups_.emplace(call.keys.work(), stream);
  }

  // Returns the reply for this id.
  int64_t Delete(StreamId id) {
    if (groups_ && refs_ == StreamRefs::kAcked && groups_->Need(id)) return kEntryNeeded;
    if (groups_ && refs_ == StreamRefs::kDelete) changed_ |= groups_->Forget(id);
    const std::optional<uint64_t> rank = stream_.Find(id);
    if (!rank) return kEntryMissing;
    stream_.Erase({*rank, *rank + 1});
    highest_ = std::max(id, highest_.value_or(id));
    return kEntryDeleted;
  }

  // An id that was pending counts as deleted, also if its entry went earlier.
  int64_t AcknowledgeAndDelete(const Stream::Group& group, StreamId id) {
    if (!stream_.Acknowledge(group, id)) return kEntryMissing;
    changed_ = true;
    return Delete(id) == kEntryNeeded ? kEntryNeeded : kEntryDeleted;
  }

  void Save() {
    if (highest_) stream_.SetMaxDeleted(std::max(*highest_, stream_.max_deleted()));
    if (highest_ || changed_) call_.keys.Save(stream_, highest_ ? "xdel" : "");
  }

 private:
  Call& call_;
  Stream& stream_;
  const StreamRefs refs_;
  std::optional<StreamGroups> groups_;
  std::optional<StreamId> highest_;  // of the deleted entries
  bool changed_ = false;             // an id is not pending any more
};

template <bool kAcknowledges>
absl::Status DeleteEntries(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto stream, call.keys.Open<Stream>(call.args[1]));
  KDB_ASSIGN_OR_RETURN(const redis::StreamDeletion deletion,
                       redis::ParseStreamDeletion(call.ArgumentsFrom(kAcknowledges ? 3 : 2)));
  const std::optional<Stream::Group> group =
      kAcknowledges ? stream->FindGroup(call.args[2]) : std::nullopt;
  call.reply.Array(deletion.ids.size());
  if (!stream->exists() || (kAcknowledges && !group)) {
    for (size_t i = 0; i < deletion.ids.size(); ++i) call.reply.Integer(kEntryMissing);
    return absl::OkStatus();
  }
  EntryDeleter deleter(call, *stream, deletion.refs);
  for (const std::string_view text : deletion.ids) {
    KDB_ASSIGN_OR_RETURN(const StreamId id, redis::ParseStreamId(text));
    call.reply.Integer(group ? deleter.AcknowledgeAndDelete(*group, id) : deleter.Delete(id));
  }
  deleter.Save();
  return absl::OkStatus();
}

constexpr ExecutorRow kStreamRemovalRows[] = {{"xackdel", DeleteEntries<true>},
                                              {"xdelex", DeleteEntries<false>}};

}  // namespace

uint64_t TrimEntries(Call& call, Stream& stream, const redis::StreamTrim& trim,
                     redis::ArgSpan added) {
  if (!trim.wanted()) return 0;
  const StreamRefs refs = trim.refs.value_or(StreamRefs::kKeep);
  const Ranks all = stream.Entries();
  const uint64_t kept = trim.min_id ? stream.Entries({.first = *trim.min_id}).size()
                                    : std::min(all.size(), trim.max_length.value_or(0));
  const Ranks surplus = FirstOf(all, all.size() - kept);
  uint64_t count = surplus.size();
  if (trim.approximate && kept > 0 && refs == StreamRefs::kKeep) {
    const Ranks rest{surplus.last - count % kTrimStep, surplus.last};
    if (call.env.level < kStepLevel || !FillTrimStep(stream, rest, added)) count -= rest.size();
  }
  const uint64_t limit = trim.limit.value_or(refs == StreamRefs::kKeep ? 0 : kDefaultTrimLimit);
  if (trim.approximate && limit != 0) count = std::min(count, limit);
  if (count == 0) return 0;
  // With MAXLEN, newer entries go in place of those that a group needs.
  if (refs == StreamRefs::kAcked) {
    Ranks visited = trim.min_id ? surplus : all;
    // Pending entries cost work too. A small LIMIT does not keep the trim from getting past them.
    if (trim.approximate && limit != 0)
      visited = FirstOf(visited, std::max(limit, kDefaultTrimLimit));
    return TrimAcked(call.keys.work(), stream, visited, count);
  }
  if (refs == StreamRefs::kKeep) {
    stream.Erase(FirstOf(all, count));
    return count;
  }
  StreamGroups(call.keys.work(), stream)
      .ForgetEntries({stream.IdAt(all.first), stream.IdAt(all.first + count - 1)});
  stream.Erase(FirstOf(stream.Entries(), count));
  return count;
}

std::span<const ExecutorRow> StreamRemovalExecutors() { return kStreamRemovalRows; }

}  // namespace kdb::exec
