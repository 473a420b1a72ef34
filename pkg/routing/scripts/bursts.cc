#include "pkg/routing/scripts/bursts.h"

#include <vector>

namespace kdb::routing {
namespace {

constexpr size_t kMaxBurstOps = 512;

// A plain command must not share the faults of other groups. A round would lend
// another database as a whole.
bool FitsARound(const ShardOp& op) {
  if (op.crossing != Crossing::kAsNeeded || op.reach == Reach::kOneGroup) return false;
  if (op.database != 0 || op.command->is(redis::kProxiesOnly)) return false;
  return op.transaction != nullptr || redis::IsEval(*op.command);
}

}  // namespace

bool TakesTurns(const ShardOp& op) {
  return (op.any_slot || op.announces) && (op.transaction != nullptr || op.script_id() != 0);
}

bool MarkBurst(ShardOp& first, const SlotRoutes& routes, const Groups& groups, ScriptHints& hints) {
  const TicketList& waiting = *first.order->In(Place::kBehind);
  std::vector<ShardOp*> burst;
  size_t changes = 0, needed = kChangesOfBurst;
  const ShardOp* previous = &first;
  auto owner = [&routes](const ShardOp& op) { return routes[op.slots.front()].owner.gid; };
  for (Ticket* at = &first; at != nullptr && burst.size() < kMaxBurstOps; at = waiting.Next(*at)) {
    ShardOp& op = OpOf(*at);
    if (!FitsARound(op)) break;
    if (!groups.ViewOf(owner(op)).lends()) break;
    burst.push_back(&op);
    if (hints.HasMissed(op.script_id())) needed = kChangesOfBurstWithMisses;
    if (owner(op) != owner(*previous) && (TakesTurns(op) || previous->any_slot)) ++changes;
    previous = &op;
  }
  if (changes < needed) return false;
  for (ShardOp* op : burst) op->crossing = Crossing::kBurst;
  return true;
}

}  // namespace kdb::routing
