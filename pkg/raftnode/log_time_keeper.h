// Log time travels with Raft's messages, so that the next leader can continue it: a leader sends
// readings, and a member answers a new leader with its anchor. The node only carries both.
#pragma once

#include <cstdint>

#include "pkg/raft/types.h"

namespace kdb::raftnode {

// Thread-safe: the raft and the log role call it. No call blocks.
class LogTimeKeeper {
 public:
  virtual ~LogTimeKeeper() = default;

  // Returns the log time for the appends and heartbeats of `term`, or 0 if they get none.
  virtual int64_t LeaderTimeMs(raft::Term term) = 0;
  // A reading has just arrived from the newest leader that this member knows.
  virtual void OnLeaderTime(const raft::LogTimeReading& reading) = 0;
  // Returns the anchor for an answer to the leader of `term`, or an empty reading.
  virtual raft::LogTimeReading AnchorFor(raft::Term term) = 0;
  // This member has won an election with a log that ended at this entry. Observer::OnLeadership
  // follows.
  virtual void OnElected(raft::Term last_term, raft::Index last_index) = 0;
};

}  // namespace kdb::raftnode
