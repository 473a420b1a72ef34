#include "pkg/routing/ops/timeouts.h"

#include <algorithm>
#include <string>

#include "pkg/routing/router_errors.h"

namespace kdb::routing {
namespace {

Awaited AwaitedByParked(const ShardOp& op, const SlotRoutes& routes) {
  if (routes.table() == nullptr) return Awaited::kCatalog;
  if (op.slots.empty()) return Awaited::kAnyOwner;
  for (const shard::Slot slot : op.slots) {
    if (routes[slot].owner.gid == 0) return Awaited::kOwner;
    if (routes[slot].draining != 0) return Awaited::kFormerOwner;
  }
  if (op.awaits == Awaited::kCopy || op.awaits == Awaited::kLoan) return op.awaits;
  if (op.place == Place::kDeferred) return Awaited::kEntry;
  return op.database != 0 && op.writes() ? Awaited::kAdmission : Awaited::kTransfer;
}

Awaited AwaitedBy(const ShardOp& op, const SlotRoutes& routes, const Groups& groups) {
  if (IsParked(op.place)) return AwaitedByParked(op, routes);
  if (op.place == Place::kRound) {
    auto is_led = [&](shard::Slot slot) {
      return groups.ViewOf(routes[slot].owner.gid).has_leader;
    };
    const bool all_led = std::ranges::all_of(op.slots, is_led);
    return all_led || op.awaits == Awaited::kTurn ? op.awaits : Awaited::kRoundLeader;
  }
  if (op.gid == 0) return Awaited::kTurn;
  if (!groups.ViewOf(op.gid).has_leader) return Awaited::kLeader;
  if (op.awaits == Awaited::kCopy) return op.awaits;
  return op.place == Place::kTurn ? Awaited::kTurn : op.awaits;
}

}  // namespace

Reply TimeoutReply(const ShardOp& op, const SlotRoutes& routes, const Groups& groups,
                   Clock::Duration deadline) {
  const std::string where = Whereabouts(op, op.gid);
  if (op.writes() && (op.in_doubt || (op.batch != nullptr && op.batch->doubts > 0))) {
    return Reply::Error(ReplyKind::kUnknown, UnansweredText(where, deadline));
  }
  return Reply::Error(ReplyKind::kTimeout,
                      TimeoutText(AwaitedBy(op, routes, groups), where, deadline));
}

}  // namespace kdb::routing
