// The times of leader leases; pkg/raft/lease.h has the protocol.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "pkg/base/clock.h"
#include "pkg/raft/types.h"
#include "pkg/raftnode/raft_node.h"

namespace kdb::raftnode {

// A member that restarts withholds its vote for this long, whatever its settings were. So a later
// release may only raise it together with a new note in the data directory.
inline constexpr std::chrono::microseconds kLongestPromise{450'000};

inline raft::Micros LeaseTime(const Clock& clock) {
  return static_cast<raft::Micros>(clock.SinceBoot() / std::chrono::microseconds(1));
}

// In microseconds. It ends before the earliest election timeout, so it delays no fail-over: the
// first tick can come right after a heartbeat.
inline uint32_t LeasePromise(const Options& options) {
  if (!options.lease_reads) return 0;
  const std::chrono::microseconds until_election = options.tick * (options.election_ticks - 1);
  return static_cast<uint32_t>(std::min(until_election, kLongestPromise).count());
}

}  // namespace kdb::raftnode
