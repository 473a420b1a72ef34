#include "pkg/backup/restore/log_applier.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "pkg/backup/marks.h"
#include "pkg/backup/stored_log.h"
#include "pkg/base/apply_levels.h"
#include "pkg/base/status.h"
#include "pkg/hashcheck/state_hasher.h"
#include "pkg/kv/prefetch/dry_run.h"
#include "pkg/raft/conf_change.h"
#include "pkg/shard/database.h"

namespace kdb::backup {

absl::StatusOr<std::unique_ptr<LogApplier>> LogApplier::Open(const catalog::Catalog& catalog,
                                                             uint64_t gid, storage::Engine& engine,
                                                             bool compare_hashes,
                                                             const kv::Rules& rules,
                                                             size_t op_memory, size_t note_bytes) {
  catalog::BirthCertificate birth;
  birth.set_cluster_id(catalog.cluster_id());
  birth.set_gid(gid);
  *birth.mutable_hash_seed() = catalog.hash_seed();
  std::unique_ptr<LogApplier> applier(new LogApplier());
  const kv::ShardOptions options{.rules = rules,
                                 .local = {.op_memory = op_memory, .max_dirty_bytes = note_bytes},
                                 .opens_damaged_slots = true};
  KDB_ASSIGN_OR_RETURN(applier->state_,
                       kv::ShardState::Open(options, birth, engine, applier->metrics_));
  if (applier->index() == 0) return applier;
  applier->members_ = std::make_shared<raftnode::Membership>(applier->state_->applied().membership);
  applier->term_ = applier->state_->applied().term;
  applier->checked_index_ = applier->index();
  applier->compare_hashes_ = compare_hashes;
  applier->state_->SetHashListener(applier.get());
  return applier;
}

void LogApplier::Expect(std::span<const backuppb::GroupMark> marks) {
  expected_.assign(marks.begin(), marks.end());
  CompareWithMarks();
}

absl::Status LogApplier::Apply(backuppb::Segment segment, uint64_t last) {
  std::vector<raftnode::CommittedEntry> entries;
  uint64_t next = index() + 1;
  for (raftpb::Entry& entry : *segment.mutable_entries()) {
    if (entry.index() < next) continue;
    if (next > last) break;
    if (entry.index() != next)
      return absl::DataLossError(fmt::format("its log lacks entry {}", next));
    entries.push_back(Convert(entry));
    ++next;
  }
  KDB_RETURN_IF_ERROR(ApplyAll(entries));
  KDB_RETURN_IF_ERROR(hash_error_);
  return goes_on_ ? absl::OkStatus() : difference_;
}

raftnode::CommittedEntry LogApplier::Convert(raftpb::Entry& entry) {
  raftnode::CommittedEntry committed{{.index = entry.index(),
                                      .term = entry.term(),
                                      .type = static_cast<raft::EntryType>(entry.type()),
                                      .data = Payload(std::move(*entry.mutable_data()))},
                                     nullptr};
  raft::ConfChange change;
  if (members_ != nullptr && committed.entry.type == raft::EntryType::kConfChange &&
      raft::DecodeConfChange(committed.entry.data.view(), &change)) {
    const raft::ConfState after = raft::Changed(members_->conf, change).value_or(members_->conf);
    members_ = std::make_shared<raftnode::Membership>(
        raftnode::AfterChange(*members_, change, after, entry.index()));
    committed.membership = members_;
  }
  return committed;
}

absl::Status LogApplier::ApplyAll(std::span<const raftnode::CommittedEntry> entries) {
  // Few entries at a time keep their results, and what is staged, small.
  constexpr size_t kEntriesAtOnce = 32;
  std::vector<Payload> results;
  while (!entries.empty()) {
    // Below kDigestLevel the size of a round decides results. A server that keeps up has one entry.
    size_t most = std::min(entries.size(), kEntriesAtOnce);
    if (IsBelowDigestLevel()) {
      most = 1;
      ExamineOldEntry(entries[0].entry);
    }
    if (!expected_.empty()) most = std::min<uint64_t>(most, expected_.front().index() - index());
    size_t count = 1;
    while (count < most && !state_->CommitFollows(entries[count - 1].entry)) ++count;
    if (starts_reads_) count = StartReads(entries.first(count));
    results.clear();
    KDB_RETURN_IF_ERROR(state_->Apply(entries.first(count), &results));
    KDB_RETURN_IF_ERROR(state_->Commit());
    for (const raftnode::CommittedEntry& applied : entries.first(results.size())) {
      if (applied.entry.term < std::exchange(term_, applied.entry.term))
        Differ(fmt::format("its log goes back to term {} at entry {}", term_, applied.entry.index));
    }
    CompareWithMarks();
    entries = entries.subspan(results.size());
  }
  return absl::OkStatus();
}

// Returns how many of the entries it has covered: at least one.
size_t LogApplier::StartReads(std::span<const raftnode::CommittedEntry> entries) {
  // The blocks of more reads would push each other out of a copy's cache.
  constexpr size_t kReadsAtOnce = 64;
  // About this many dry runs of a short command take as long as one slow read. Once that many
  // have started no read, samples find out when records are cold again.
  constexpr uint64_t kMostWithoutRead = 256;
  constexpr uint64_t kSampleEvery = 17;  // a prime, so that samples cover most pipelines
  size_t count = 0;
  for (size_t reads = 0; count < entries.size() && reads < kReadsAtOnce; ++count) {
    const std::optional<std::string_view> batch = kv::BatchOf(entries[count].entry);
    if (!batch) continue;
    for (const kv::PlannedCommand& command : kv::PlanPrefetch(*batch)) {
      if (++commands_since_read_ > kMostWithoutRead && commands_since_read_ % kSampleEvery != 0)
        continue;
      kv::DryRun dry_run(*state_);
      // The execution meets any other error again.
      const bool is_cold = absl::IsOutOfRange(dry_run.Try(command, [] { return true; }));
      if (!is_cold || !dry_run.has_reads()) continue;
      commands_since_read_ = 0;
      ++reads;
    }
  }
  return count;
}

bool LogApplier::IsBelowDigestLevel() const { return state_->stats().apply_level < kDigestLevel; }

// A WATCH carries twice the rev that a server had before this entry, and perhaps one more.
void LogApplier::ExamineOldEntry(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal || entry.data.empty()) return;
  const absl::StatusOr<kv::DecodedEntry> decoded = kv::DecodeEntry(entry.data.view());
  if (!decoded.ok()) return;
  if (decoded->kind == kv::EntryKind::kExpireKeys) old_change_index_ = entry.index;
  const std::optional<wire::Batch> batch = BatchOf(*decoded);
  if (!batch) return;
  old_change_index_ = entry.index;
  for (const wire::Op& op : batch->ops) {
    for (const wire::Watch& watch : op.watches) {
      if (watch.rev / 2 <= rev() || !state_->owned()[shard::SlotOf(watch.key, watch.database)])
        continue;
      Differ(fmt::format("a WATCH in entry {} saw rev {}, but its replay has only reached {}",
                         entry.index, watch.rev / 2, rev()));
    }
  }
}

void LogApplier::CompareWithMarks() {
  for (; !expected_.empty() && expected_.front().index() <= index(); expected_.pop_front()) {
    const backuppb::GroupMark& mark = expected_.front();
    if (mark.index() < index()) continue;
    const kv::ShardStats stats = state_->stats();
    auto compare = [&](std::string_view what, auto replayed, auto served) {
      if (replayed == served) return;
      Differ(fmt::format("at entry {} its replay has {} {}, but the servers had {}", index(), what,
                         replayed, served));
    };
    if (stats.keys != mark.keys()) {
      Differ(fmt::format("at entry {} its replay has {} keys, but the servers had {} keys", index(),
                         stats.keys, mark.keys()));
    }
    if (!HasFingerprint(mark)) continue;
    compare("term", term_, mark.term());
    compare("rev", stats.rev, mark.rev());
    compare("log time", stats.log_time_ms, mark.log_time_ms());
    compare("digest", stats.digest, mark.digest());
    if (difference_.ok()) checked_index_ = index();
  }
}

void LogApplier::Differ(const std::string& how) {
  difference_.Update(absl::DataLossError(how));
  difference_index_ = std::min(difference_index_, index());
}

void LogApplier::OnHashPoint(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot) {
  if (!compare_hashes_ && !IsBelowDigestLevel()) return;
  const absl::StatusOr<hashcheck::HashRange> range = hashcheck::ReadHashRange(*snapshot);
  if (!range.ok()) return hash_error_.Update(range.status());
  hashcheck::StateHasher hasher(*range);
  hash_error_.Update(hasher.Step(*snapshot, SIZE_MAX).status());
  hash_ = {.index = index, .digest = hasher.digest()};
  hashed_all_ = range->start.empty() && hasher.next_start().empty();
}

void LogApplier::OnHashVerdict(const raft::StateHash& verdict) {
  if (verdict.index != hash_.index || !hash_error_.ok()) return;
  ++hashes_compared_;
  if (verdict.digest != hash_.digest)
    Differ(fmt::format("its state at entry {} has a different hash than the replicas had",
                       hash_.index));
  if (difference_.ok() && hashed_all_) checked_index_ = std::max(checked_index_, verdict.index);
}

}  // namespace kdb::backup
