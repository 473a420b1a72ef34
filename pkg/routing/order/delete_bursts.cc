#include "pkg/routing/order/delete_bursts.h"

#include <algorithm>
#include <bitset>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/apply_levels.h"

namespace kdb::routing {
namespace {

constexpr size_t kMaxBurstMembers = 1000;  // as many keys as a round takes
constexpr size_t kMaxSearchedOps = 4 * kMaxBurstMembers;
// A round sends a value through two logs, which costs more than a turn if the value is large.
constexpr size_t kMaxMemberBytes = 64 << 10;
// Stands for the group of an op that goes to a round anyway.
constexpr uint64_t kSeveralGroups = 0;

// The footprints of some ops together.
class JointFootprint {
 public:
  void Add(const Footprint& op) {
    for (const shard::Slot slot : op.slots) slots_.set(slot);
    empty_ = false;
    any_slot_ |= op.any_slot;
    stores_ |= op.stores;
    modifies_ |= op.modifies;
  }
  bool IsMetBy(const Footprint& later) const {
    if (empty_) return false;
    if (any_slot_ || later.any_slot) return true;
    if ((later.announces && stores_) || (later.deletes && modifies_)) return true;
    return std::ranges::any_of(later.slots,
                               [this](shard::Slot slot) -> bool { return slots_[slot]; });
  }
  bool holds_up_deletes() const { return any_slot_ || modifies_; }

 private:
  std::bitset<shard::kSlots> slots_;
  bool empty_ = true;
  bool any_slot_ = false;
  bool stores_ = false;
  bool modifies_ = false;
};

bool NamesKeysOfDatabase0(const redis::Command& command, const OwnedArgs& args, uint8_t database) {
  if (database != 0 || command.reach != redis::Reach::kSelected) return false;
  if (command.is(redis::kProxiesOnly)) return false;
  if (command.first_key != 0) return true;
  std::vector<std::string_view> views;
  std::vector<int> positions;
  args.Views(&views);
  redis::KeyPositions(command, views, &positions);
  return !positions.empty();
}

// A script's text has proven that it uses only its named keys, or the op has any slot.
bool UsesOnlyNamedKeys(const ShardOp& op) {
  bool named = !op.any_slot;
  op.ForEachCommand([&](const redis::Command& command, const OwnedArgs& args, uint8_t database) {
    named = named && NamesKeysOfDatabase0(command, args, database);
  });
  if (op.transaction == nullptr) return named;
  return named && std::ranges::all_of(op.transaction->watches, [](const WatchedKey& watched) {
           return watched.database == 0;
         });
}

// A round has no steps, and puts replies into the log. An op that a group has seen may have left a
// blocked slot there, which only the log resumes.
bool FitsADeleteBurst(const ShardOp& op) {
  if (op.crossing != Crossing::kAsNeeded || op.reach == Reach::kOneGroup) return false;
  if (op.slots.empty() || op.bytes() > kMaxMemberBytes) return false;
  if (op.sent != Clock::Duration::zero() || redis::RunsInSteps(*op.command)) return false;
  const bool small_read = op.slots.size() == 1 && (op.command->flags & redis::kFast) != 0;
  return (op.writes() || small_read) && UsesOnlyNamedKeys(op);
}

bool GroupsLockKeys(const ShardOp& op, const SlotRoutes& routes, const Groups& groups) {
  return std::ranges::all_of(op.slots, [&](shard::Slot slot) {
    const GroupView view = groups.ViewOf(routes[slot].owner.gid);
    return view.lends() && view.level >= kKeyLockLevel;
  });
}

uint64_t GroupOfMember(const ShardOp& op, const SlotRoutes& routes) {
  return routes.HaveOneOwner(op.slots) ? routes[op.slots.front()].owner.gid : kSeveralGroups;
}

}  // namespace

bool MayLeadDeletes(const ShardOp& op) { return op.deletes && FitsADeleteBurst(op); }

// An op that waits for anything outside the burst would miss the round, and need another one.
bool MarkDeleteBurst(ShardOp& first, const SlotRoutes& routes, const Groups& groups) {
  const ClientOrder& order = *first.order;
  const TicketList& waiting = *order.In(Place::kBehind);
  std::vector<ShardOp*> members;
  JointFootprint inside, outside;
  size_t changes = 0, searched = 0;
  uint64_t last_group = GroupOfMember(first, routes);
  for (Ticket* at = waiting.first(); at != nullptr; at = waiting.Next(*at)) {
    if (members.size() == kMaxBurstMembers || ++searched > kMaxSearchedOps) break;
    ShardOp& op = OpOf(*at);
    const bool joins = (&op == &first || inside.IsMetBy(op)) && !outside.IsMetBy(op) &&
                       FitsADeleteBurst(op) && GroupsLockKeys(op, routes, groups) &&
                       !order.AwaitsOpUnderWay(op);
    if (!joins) {
      outside.Add(op);
      if (outside.holds_up_deletes() && (op.deletes || changes < kChangesOfDeleteBurst)) break;
      continue;
    }
    members.push_back(&op);
    inside.Add(op);
    if (!op.writes()) continue;
    const uint64_t group = GroupOfMember(op, routes);
    changes += std::exchange(last_group, group) != group;
  }
  if (changes < kChangesOfDeleteBurst) return false;
  for (ShardOp* op : members) {
    if (GroupOfMember(*op, routes) == kSeveralGroups) continue;
    op->crossing = Crossing::kBurst;
    op->joined_deletes = true;
  }
  return true;
}

}  // namespace kdb::routing
