// Hears the log entries of the group's hash check.
#pragma once

#include <memory>

#include "pkg/raft/types.h"
#include "pkg/storage/engine.h"

namespace kdb::hashcheck {

// Called on the apply thread; must not block.
class HashListener {
 public:
  virtual ~HashListener() = default;
  // The state as of entry `index`, on every replica. It names the range to hash (ReadHashRange).
  virtual void OnHashPoint(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot) = 0;
  // The hash that a quorum's states had at an earlier point.
  virtual void OnHashVerdict(const raft::StateHash& verdict) = 0;
  // Like OnHashPoint, for a check that only reports: no verdict follows.
  virtual void OnReportPoint(raft::Index /*index*/,
                             std::unique_ptr<storage::Snapshot> /*snapshot*/) {}
};

}  // namespace kdb::hashcheck
