// Applies archived entries to a group's state, as raftnode does in a server.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "pkg/hashcheck/hash_listener.h"
#include "pkg/kv/shard_state.h"
#include "pkg/obs/metrics.h"
#include "proto/backup_format.pb.h"

namespace kdb::backup {

// Not thread-safe.
class LogApplier final : private hashcheck::HashListener {
 public:
  // `engine` holds a checkpoint of the group or nothing, and outlives the applier. Only the test
  // of determinism passes other `rules`.
  static absl::StatusOr<std::unique_ptr<LogApplier>> Open(const catalog::Catalog& catalog,
                                                          uint64_t gid, storage::Engine& engine,
                                                          bool compare_hashes,
                                                          const kv::Rules& rules = {});

  // Applies the entries after index(), up to `last`. DATA_LOSS: they do not follow index(), or the
  // state had another hash than the replicas agreed on.
  absl::Status Apply(backuppb::Segment segment, uint64_t last);

  uint64_t index() const { return state_->applied_index(); }
  uint64_t keys() const { return state_->stats().keys; }
  int hashes_compared() const { return hashes_compared_; }

 private:
  LogApplier() = default;

  raftnode::CommittedEntry Convert(raftpb::Entry& entry);
  absl::Status ApplyAll(std::span<const raftnode::CommittedEntry> entries);
  void OnHashPoint(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot) override;
  void OnHashVerdict(const raft::StateHash& verdict) override;

  obs::Registry metrics_;  // not exported
  std::unique_ptr<kv::ShardState> state_;
  // The hash covers the members. Null for a log from its start, which does not name the founders.
  std::shared_ptr<const raftnode::Membership> members_;
  raft::StateHash hash_;  // at the newest check
  absl::Status hash_error_;
  int hashes_compared_ = 0;
};

}  // namespace kdb::backup
