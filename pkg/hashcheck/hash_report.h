// The hash check on demand. Each replica hashes its state at one log entry, and keeps the result
// for kdbctl to compare. The result never goes to the leader, so no verdict can follow from it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/hashcheck/state_hasher.h"
#include "pkg/raft/types.h"
#include "pkg/storage/engine.h"

namespace kdb::hashcheck {

// Thread-safe.
class HashReport {
 public:
  // While the replica hashes, there is neither a hash nor a failure.
  struct Result {
    raft::Index index = 0;  // 0: this replica has applied no such entry since its start
    std::optional<uint64_t> hash = {};
    std::string failure = {};
  };

  // `executor`, a background role, outlives it. A rate of 0 means no limit.
  HashReport(Executor& executor, uint64_t bytes_per_second)
      : bytes_per_second_(bytes_per_second), role_(executor) {}
  // Waits for the step that is running, and starts no other.
  void Stop() { role_.Close(); }

  // Starts to hash the state as of entry `index`, and ends the scan of an older one.
  void Begin(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot);
  // A snapshot keeps deleted data on the disk, so a replica without room hashes nothing.
  void SetRoom(bool room);

  Result Newest();

 private:
  struct Scan {
    std::unique_ptr<storage::Snapshot> snapshot;
    StateHasher hasher;
  };

  void Step(const std::shared_ptr<Scan>& scan);

  const uint64_t bytes_per_second_;

  Mutex mu_;
  // Its next step shares it, so the snapshot is never released under the lock.
  std::shared_ptr<Scan> scan_ ABSL_GUARDED_BY(mu_);
  bool room_ ABSL_GUARDED_BY(mu_) = true;
  Result result_ ABSL_GUARDED_BY(mu_);

  GatedExecutor role_;
};

}  // namespace kdb::hashcheck
