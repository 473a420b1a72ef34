// The rules that keep one client's commands in order at one shard group (design 4, "Order"):
// - While it has ops in the log, its single-key reads ride the log behind them; other reads, and
//   scripts that only read, wait.
// - A write waits for its earlier reads that run outside the log, and for those of its slots that
//   ride the log. A script may write any key, so it waits for all of them.
// - A script is tried as a read only if a read could go at once, outside the log. If it then needs
//   the log, the later reads of its batch are done again after it.
// - A step of a write of many keys waits for all that is in the log.
// - All ops wait for one that takes steps or has met a copy. Each try would log them again.
// - Reads outside the log overlap only within one read batch, which the shard answers from one
//   state. If the shard refuses one of them, later ones on its slots are done again after it.
// - A read that rode the log in vain is done again outside of it, once the client's ops that are in
//   the log are answered. Until then its later writes to that slot wait, and its later reads of
//   that slot that rode the log are done again, too: order holds per slot.
#pragma once

#include <bitset>
#include <cstdint>
#include <utility>
#include <vector>

#include "pkg/routing/client_order.h"
#include "pkg/routing/shard_op.h"

namespace kdb::routing {

// One client at one group.
struct Lane {
  uint64_t gid = 0;
  uint32_t logged = 0;                         // ops in kLogged
  uint32_t alone = 0;                          // those of them with ShardOp::alone
  uint32_t reads = 0;                          // ops in kReading
  uint64_t read_batch = 0;                     // the one all of `reads` are in
  uint32_t guards = 0;                         // unanswered ops with ShardOp::guards
  uint64_t first_guard = 0;                    // no higher than the lowest number among them
  absl::InlinedVector<shard::Slot, 2> riding;  // slots of riding reads
  // Ops in kTurn, in the order sent: one that comes back goes before younger ones. While there are
  // any, an op in another state keeps the client's state alive.
  OpQueue waiting;

  bool idle() const { return logged == 0 && reads == 0 && waiting.empty(); }
  // The state that `op` may go to now. `forming` is the read batch that would take it.
  OpState NextState(const ShardOp& op, uint64_t forming) const;
  // Whether a new read would go outside the log at once, in that batch.
  bool ReadsAtOnce(uint64_t forming) const;
  void Enter(ShardOp& op, OpState state, uint64_t forming);
  // `op`, which entered, leaves the group or waits again.
  void Leave(const ShardOp& op);
  // An older read of the slot of `op`, a riding read, came back and will see a later moment.
  bool IsOvertaken(const ShardOp& op) const;
  // An older script was tried together with `op`, and now waits for the log.
  bool FollowsFailedTry(const ShardOp& op) const;

  void PushWaiting(OpPtr op);
  OpPtr PopWaiting();
};

struct ClientState {
  uint32_t references = 0;
  bool gone = false;
  bool withdrawn = false;
  Clock::Duration deadline = ClientOrder::kNoDeadline;
  uint32_t parked = 0;                         // ops in kParked
  uint64_t first_parked = UINT64_MAX;          // no higher than the lowest number among them
  uint64_t first_parked_barrier = UINT64_MAX;  // the same among those that are barriers
  uint64_t first_outside = UINT64_MAX;         // these two leave out the ops in rounds
  uint64_t first_outside_barrier = UINT64_MAX;
  // These three cover the ops that have entered a lane since the client last had none.
  std::bitset<shard::kSlots> sent_slots;
  bool sent_unnamed = false;    // one of them may use slots that it does not name
  uint64_t last_sent = 0;       // the highest number
  bool script_parked = false;   // it may yet stray, and then needs `sent_slots`
  bool borrower_waits = false;  // a parked op may wait for earlier ones before it joins a round
  uint64_t last_turn = 0;  // the last of the router's deferrals in which its op used up an entry
  absl::InlinedVector<Lane, 1> lanes;  // few: groups with commands in flight
  ScriptKeysListener script_keys;      // may be null
  // The number of the newest guarded op at each group. It is cleared with `sent_slots`.
  std::vector<std::pair<uint64_t, uint64_t>> last_guards;

  Lane* Find(uint64_t gid);
  Lane& FindOrAdd(uint64_t gid);
  void EraseIfIdle(uint64_t gid);
  // Whether a later guarded op went to another group than `op`. It may have used any key there.
  bool SentGuardAfter(const ShardOp& op) const;
  // Call it when the op comes to its lane.
  void NoteSent(const ShardOp& op, Lane& lane);
  // Whether an op in a lane may use a slot that `op` may use.
  bool MayHaveSent(const ShardOp& op) const;
  // Whether an earlier script at another group than `gid` may still turn out to need its slots.
  bool HasGuardBefore(const ShardOp& op, uint64_t gid) const;
};

}  // namespace kdb::routing
