// A router uses this interface to hand ops across shard groups to pkg/rounds.
#pragma once

#include <cstdint>
#include <span>

#include "pkg/routing/shard_op.h"

namespace kdb::routing {

// Holds a group's leader, level and log time, as far as the router knows them.
struct GroupView {
  bool has_leader = false;   // that serves: its level is known, and not below the floor
  bool below_floor = false;  // a leader answers, but its level is below shard::kFloor
  bool damaged = false;      // since a leader last answered, a member has reported its quarantine
  uint32_t level = 0;
  int64_t log_time_ms = 0;  // now, or a little earlier; 0: not known

  bool lends() const { return has_leader && log_time_ms != 0; }
};

// All calls come on the router's thread. None of them may call the router's Submit functions,
// except for SubmitToLeader.
class CrossGroup {
 public:
  virtual ~CrossGroup() = default;

  // Takes over an op that its ClientOrder has admitted to kRound. The router still owns the op, and
  // answers it at its deadline. It lives until the router's EndRound, FailRound or LeaveRound.
  virtual void Take(ShardOp& op) = 0;

  // A read keeps meeting loans at group `gid`. It gets the slots next. Without slots, it
  // gets the keys that it names.
  virtual void Claim(const ShardOp& read, uint64_t gid, std::span<const shard::Slot> slots) = 0;
  // A read has ended. It may have claimed nothing.
  virtual void EndClaims(const ShardOp& read) = 0;
};

}  // namespace kdb::routing
