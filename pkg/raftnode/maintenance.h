// The background role: flushes the state machine so that restarts are short, and watches the room
// on the log's disk.
#pragma once

#include <chrono>
#include <cstddef>
#include <vector>

#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/env/file_system.h"
#include "pkg/raftnode/disk_watch.h"
#include "pkg/raftnode/log_budget.h"
#include "pkg/raftnode/node_metrics.h"
#include "pkg/raftnode/raft_node.h"
#include "pkg/raftnode/role_events.h"
#include "pkg/raftnode/room_forecast.h"
#include "pkg/raftnode/state_machine.h"

namespace kdb::raftnode {

// Methods are called from the raft role.
class Maintenance {
 public:
  static constexpr std::chrono::seconds kSpaceCheckInterval{1};
  static constexpr std::chrono::seconds kFlushRetry{1};

  // All outlive the object.
  Maintenance(const Options& options, StateMachine& machine, FileSystem& fs, GatedExecutor& role,
              RoleEvents& events, const NodeMetrics& metrics, wal::Wal& log, LogBudget budget);

  void Appended(raft::Index last, size_t bytes);
  void Applied(raft::Index index, size_t bytes) { budget_.Applied(index, bytes); }
  void Follow(const std::vector<raft::ProgressStatus>& members, Clock::Duration now) {
    budget_.Follow(members, now);
  }
  void Keep(uint64_t reader, std::optional<raft::Index> after, Clock::Duration now) {
    budget_.Keep(reader, after, now);
  }
  // False: the log's disk fills up.
  void SetRoom(bool room) { room_ = room; }
  // Starts what is due. Returns up to where the log may be cut; 0: nowhere. `applying`: as
  // LogBudget::Spent.
  raft::Index OnTick(Clock::Duration now, Clock::Duration applying);
  // Returns how many bytes of entries fit into the log and the state, above the disk's reserve.
  uint64_t RoomForEntries() const;
  // Background role, or before any role runs.
  void CheckSpace();
  // To be called on OnFlushed. Returns up to where the log may be cut; 0: nowhere.
  raft::Index Flushed(const absl::StatusOr<raft::Index>& persisted, Clock::Duration now);

 private:
  void StartFlush(Clock::Duration now);
  // Background role.
  void PrepareSegment();
  void MeasureSpace();
  // Reports a change of the level.
  void JudgeSpaceLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(disk_mu_);

  const Options& options_;
  StateMachine& machine_;
  FileSystem& fs_;
  GatedExecutor& role_;
  RoleEvents& events_;
  const NodeMetrics& metrics_;
  wal::Wal& log_;

  LogBudget budget_;
  bool room_ = true;
  bool flushing_ = false;
  bool flush_failed_ = false;
  Clock::Duration next_flush_{0};
  Clock::Duration next_space_check_{0};
  size_t unprepared_bytes_;  // appended since a segment was last made ready

  // A flush blocks the background role, so the raft role judges the space, too.
  mutable Mutex disk_mu_;
  RoomForecast forecast_ ABSL_GUARDED_BY(disk_mu_);
  DiskWatch disk_ ABSL_GUARDED_BY(disk_mu_);
};

}  // namespace kdb::raftnode
