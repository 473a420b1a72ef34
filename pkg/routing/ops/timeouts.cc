#include "pkg/routing/ops/timeouts.h"

#include <algorithm>
#include <string>

#include "pkg/base/mutant.h"
#include "pkg/routing/router_errors.h"

namespace kdb::routing {
namespace {

Awaited LastAwaited(const ShardOp& op) {
  switch (op.setback) {
    case Setback::kKeyIsCopied:
      return Awaited::kCopy;
    case Setback::kSlotIsLocked:
      return Awaited::kLoan;
    case Setback::kNoRoomForReply:
      return Awaited::kRoom;
    case Setback::kMissedData:
      return Awaited::kRuns;
    case Setback::kThrottled:
      return Awaited::kAdmission;
    case Setback::kNone:
      break;
  }
  return op.timeout_reason;
}

Awaited AwaitedByParked(const ShardOp& op, const SlotRoutes& routes) {
  if (routes.table() == nullptr) return Awaited::kCatalog;
  if (op.slots.empty()) return Awaited::kAnyOwner;
  for (const shard::Slot slot : op.slots) {
    if (routes[slot].owner.gid == 0) return Awaited::kOwner;
    if (routes[slot].draining != 0) return Awaited::kFormerOwner;
  }
  const Awaited last = LastAwaited(op);
  if (last == Awaited::kCopy || last == Awaited::kLoan || last == Awaited::kAdmission) return last;
  return op.place == Place::kDeferred ? Awaited::kEntry : Awaited::kTransfer;
}

Awaited AwaitedBy(const ShardOp& op, const SlotRoutes& routes, const Groups& groups) {
  if (IsParked(op.place)) return AwaitedByParked(op, routes);
  const Awaited last = LastAwaited(op);
  if (op.place == Place::kRound) {
    auto is_led = [&](shard::Slot slot) {
      return groups.ViewOf(routes[slot].owner.gid).has_leader;
    };
    const bool all_led = std::ranges::all_of(op.slots, is_led);
    return all_led || last == Awaited::kTurn ? last : Awaited::kRoundLeader;
  }
  if (op.gid == 0) return Awaited::kTurn;
  if (!groups.ViewOf(op.gid).has_leader) return Awaited::kLeader;
  if (last == Awaited::kCopy) return last;
  return op.place == Place::kTurn ? Awaited::kTurn : last;
}

// Returns a group in this `state` that the op needs, or 0. An op that strays may need any group.
uint64_t NeededGroup(bool GroupView::*state, const ShardOp& op, const SlotRoutes& routes,
                     const Groups& groups) {
  if (op.gid != 0) return groups.ViewOf(op.gid).*state ? op.gid : 0;
  auto has_state = [&](shard::Slot slot) { return groups.ViewOf(routes[slot].owner.gid).*state; };
  for (const shard::Slot slot : op.slots) {
    if (has_state(slot)) return routes[slot].owner.gid;
  }
  for (shard::Slot slot = 0; op.crossing == Crossing::kStrays && slot < shard::kSlots; ++slot) {
    if (has_state(slot)) return routes[slot].owner.gid;
  }
  return 0;
}

}  // namespace

Reply TimeoutReply(const ShardOp& op, const SlotRoutes& routes, const Groups& groups,
                   Clock::Duration deadline) {
  const std::string where = Whereabouts(op, op.gid);
  const uint64_t damaged = NeededGroup(&GroupView::damaged, op, routes, groups);
  const std::string note = damaged == 0 ? "" : DamageNote(damaged);
  const bool changes_keys = op.changes_keys() && !(KDB_MUTANT(group_read_is_never_unknown) &&
                                                   op.command->pop == redis::Pop::kStreamGroup);
  if (changes_keys && (op.in_doubt || (op.batch() != nullptr && op.batch()->doubts > 0))) {
    return Reply::Error(ReplyKind::kUnknown, UnansweredText(where, deadline) + note);
  }
  if (const uint64_t gid = NeededGroup(&GroupView::below_floor, op, routes, groups); gid != 0) {
    return Reply::Error(ReplyKind::kTimeout, BelowFloorText(gid, groups.ViewOf(gid).level));
  }
  return Reply::Error(ReplyKind::kTimeout,
                      TimeoutText(AwaitedBy(op, routes, groups), where, deadline) + note);
}

}  // namespace kdb::routing
