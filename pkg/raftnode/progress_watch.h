// Notices that this member has a leader, is behind it, and gets no further.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "pkg/raft/raft.h"

namespace kdb::raftnode {

// It counts ticks, so a process that was stopped does not blame itself. Not thread-safe.
class ProgressWatch {
 public:
  // A single entry may take seconds to apply, and the engine may hold writes back for longer.
  static constexpr std::chrono::seconds kApplyPatience{60};

  ProgressWatch(std::chrono::milliseconds tick, int election_ticks);

  // Call it at every tick. Returns why the member is stuck; empty: it is not.
  std::string Tick(const raft::RaftStatus& status);

 private:
  struct Position {
    // True: it has been behind `goal` at the same index for more than `patience` ticks.
    bool IsStuck(raft::Index now, raft::Index goal);

    int64_t patience = 0;
    raft::Index index = 0;
    int64_t ticks = 0;
  };

  Position commit_;
  Position applied_;
};

}  // namespace kdb::raftnode
