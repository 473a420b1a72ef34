// Applies archived entries to a group's state, as raftnode does in a server.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>

#include "pkg/hashcheck/hash_listener.h"
#include "pkg/kv/shard_state.h"
#include "pkg/obs/metrics.h"
#include "proto/backup_format.pb.h"

namespace kdb::backup {

// Not thread-safe.
class LogApplier final : private hashcheck::HashListener {
 public:
  // `engine` holds a checkpoint of the group or nothing, and outlives the applier. Only the test
  // of determinism passes other `rules`. Below kDigestLevel, hashes are always compared, and expiry
  // steps have `op_memory` until the first stamp. `note_bytes` limits the memory of dirty().
  static absl::StatusOr<std::unique_ptr<LogApplier>> Open(
      const catalog::Catalog& catalog, uint64_t gid, storage::Engine& engine, bool compare_hashes,
      const kv::Rules& rules = {}, size_t op_memory = SIZE_MAX, size_t note_bytes = 0);

  // Compares the state with each of these marks when it reaches their index. They are in order.
  void Expect(std::span<const backuppb::GroupMark> marks);
  // From now on a difference does not fail Apply.
  void GoOnAfterDifference() { goes_on_ = true; }
  // From now on it starts the disk reads of several commands before it executes the first.
  void StartReadsEarly() { starts_reads_ = true; }

  // Applies the entries after index(), up to `last`. DATA_LOSS: they do not follow index(), or
  // there is a difference().
  absl::Status Apply(backuppb::Segment segment, uint64_t last);

  uint64_t index() const { return state_->applied_index(); }
  // Notes the changes of the slots that it is told to follow.
  kv::DirtyRecords& dirty() { return state_->dirty(); }
  uint64_t keys() const { return state_->stats().keys; }
  uint64_t rev() const { return state_->stats().rev; }
  uint64_t digest() const { return state_->stats().digest; }
  int hashes_compared() const { return hashes_compared_; }
  // The first sign that the servers had another state: a mark, a hash, a term or a WATCH.
  const absl::Status& difference() const { return difference_; }
  // Where it showed; UINT64_MAX if there is none.
  uint64_t difference_index() const { return difference_index_; }
  // The last index before any difference at which a hash of the whole state or a mark's rev and
  // digest were right.
  uint64_t checked_index() const { return checked_index_; }
  // Whether an entry below kDigestLevel may have changed keys since then.
  bool has_unchecked_changes() const { return old_change_index_ > checked_index_; }

 private:
  LogApplier() = default;

  raftnode::CommittedEntry Convert(raftpb::Entry& entry);
  absl::Status ApplyAll(std::span<const raftnode::CommittedEntry> entries);
  size_t StartReads(std::span<const raftnode::CommittedEntry> entries);
  bool IsBelowDigestLevel() const;
  void ExamineOldEntry(const raft::Entry& entry);
  void CompareWithMarks();
  void Differ(const std::string& how);
  void OnHashPoint(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot) override;
  void OnHashVerdict(const raft::StateHash& verdict) override;

  obs::Registry metrics_;  // not exported
  std::unique_ptr<kv::ShardState> state_;
  // The hash covers the members. Null for a log from its start, which does not name the founders.
  std::shared_ptr<const raftnode::Membership> members_;
  raft::StateHash hash_;     // at the newest check
  bool hashed_all_ = false;  // that check covered the whole state
  bool compare_hashes_ = false;
  bool goes_on_ = false;
  bool starts_reads_ = false;
  uint64_t commands_since_read_ = 0;  // since a dry run last started a read
  uint64_t term_ = 0;
  std::deque<backuppb::GroupMark> expected_;
  uint64_t checked_index_ = 0;
  uint64_t old_change_index_ = 0;
  absl::Status difference_;
  uint64_t difference_index_ = UINT64_MAX;
  absl::Status hash_error_;  // the engine's
  int hashes_compared_ = 0;
};

}  // namespace kdb::backup
