// A router uses this interface to hand ops across shard groups to pkg/rounds.
#pragma once

#include <cstdint>
#include <span>

#include "pkg/base/apply_levels.h"
#include "pkg/routing/shard_op.h"

namespace kdb::routing {

// How to send an op with a script or a SORT, which may use slots that it does not name.
enum class ScriptPlan : uint8_t {
  kTrusted,  // as any other op
  kGuarded,  // to its group; its client's later ops at other groups wait for its answer
  kBorrows,  // straight to a round
};

// Holds a group's leader, level and log time, as far as the router knows them.
struct GroupView {
  bool has_leader = false;
  bool level_known = false;
  uint32_t level = 0;
  int64_t log_time_ms = 0;  // now, or a little earlier; 0: not known

  bool lends() const { return has_leader && level >= kLoanLevel && log_time_ms != 0; }
};

// All calls come on the router's thread. None of them may call the router's Submit functions,
// except for SubmitToLeader.
class CrossGroup {
 public:
  virtual ~CrossGroup() = default;

  // Takes over an op whose client has no earlier op on its slots, other than those given here. The
  // router still owns the op, and answers it at its deadline. It lives until the router's
  // EndRound, EndRoundInDoubt or LeaveRound.
  virtual void Take(ShardOp& op) = 0;

  // The router asks only if several groups have slots.
  virtual ScriptPlan PlanScript(ShardOp& op) = 0;
  // A guarded op has run at its group. `in_its_slots`: it has used no slot that it does not name.
  virtual void NoteStayed(const ShardOp& op, bool in_its_slots) = 0;

  // A read keeps meeting loans at group `gid`. It gets the slots next.
  virtual void Claim(const ShardOp& read, uint64_t gid, std::span<const shard::Slot> slots) = 0;
  // That read has ended.
  virtual void EndClaims(const ShardOp& read) = 0;
};

}  // namespace kdb::routing
