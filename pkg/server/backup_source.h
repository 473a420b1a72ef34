// Answers a backup's calls for marks and for the log (proto/backup.proto). It has no gRPC in it:
// backup_service.h and the simulation call it alike.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "pkg/base/gated_executor.h"
#include "pkg/kv/shard_state.h"
#include "pkg/obs/metrics.h"
#include "pkg/raftnode/raft_node.h"
#include "pkg/server/proposer.h"
#include "proto/backup.pb.h"

namespace kdb::server {

// Thread-safe. A `done` runs on any thread, or is dropped if the replica stops first.
class BackupSource {
 public:
  static constexpr std::chrono::milliseconds kLongestHold{2000};
  static constexpr size_t kLogBytesPerCall = 4 << 20;

  template <typename Reply>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Reply>)>;

  // All outlive the source, but for the node, which outlives Close.
  struct Parts {
    uint64_t gid;
    raftnode::RaftNode& node;
    const kv::ShardState& state;
    Proposer& proposer;
    raftnode::Executors executors;
    const Clock& clock;
    obs::Registry& metrics;
    bool fenced = false;  // whether the node is fenced
  };
  explicit BackupSource(const Parts& parts);

  // Call it before the node stops.
  void Close();

  void Mark(const backuppb::MarkRequest& request, Done<backuppb::MarkReply> done);
  void Release(const backuppb::ReleaseRequest& request, Done<backuppb::ReleaseReply> done);
  void KeepLog(const backuppb::KeepLogRequest& request);
  void ReadLog(const backuppb::ReadLogRequest& request, Done<backuppb::ReadLogReply> done);

 private:
  void HoldAndMark(std::chrono::milliseconds limit, Done<backuppb::MarkReply> done);
  // Answers with the state once it has all that is committed now.
  void MarkCommitted(uint64_t hold, Done<backuppb::MarkReply> done);
  absl::StatusOr<backuppb::MarkReply> ReadMark(uint64_t hold) const;
  void AddTimes(Clock::Duration arrived, backuppb::MarkReply& reply) const;
  bool EndHold(uint64_t hold);

  const Parts parts_;
  obs::Histogram& hold_seconds_;
  std::atomic<Clock::Duration> held_since_{};
  GatedExecutor timers_;  // on the raft role, which no disk holds up
  GatedExecutor reads_;
};

}  // namespace kdb::server
