#include "pkg/routing/slot_routes.h"

#include <algorithm>
#include <utility>

#include "pkg/routing/client_lanes.h"

namespace kdb::routing {
namespace {

void NoteUnparked(ClientState* client) {
  if (client == nullptr || --client->parked > 0) return;
  client->first_parked = client->first_parked_barrier = UINT64_MAX;
  client->first_outside = client->first_outside_barrier = UINT64_MAX;
  client->script_parked = false;
}

}  // namespace

bool SlotRoutes::Learn(shard::Slot slot, const shard::SlotOwner& owner) {
  SlotRoute& route = slots_[slot];
  if (owner.epoch <= route.owner.epoch) return false;
  const bool changed = owner.gid != route.owner.gid;
  route.owner = owner;
  if (changed) route.refused = route.paused = false;
  return changed;
}

bool SlotRoutes::HaveOneOwner(const ShardOp::Slots& slots) const {
  return std::all_of(slots.begin(), slots.end(), [&](shard::Slot slot) {
    return slots_[slot].owner.gid == slots_[slots.front()].owner.gid;
  });
}

bool SlotRoutes::SpanGroups(const ShardOp::Slots& slots) const {
  uint64_t first = 0;
  for (shard::Slot slot : slots) {
    const uint64_t gid = slots_[slot].owner.gid;
    if (gid != 0 && first != 0 && gid != first) return true;
    if (first == 0) first = gid;
  }
  return false;
}

uint64_t SlotRoutes::AbandonedOwner(const ShardOp::Slots& slots) const {
  for (shard::Slot slot : slots) {
    if (slots_[slot].abandoned) return slots_[slot].owner.gid;
  }
  return 0;
}

bool SlotRoutes::MustWait(const ShardOp& op) const {
  return BehindParked(op) || std::any_of(op.slots.begin(), op.slots.end(),
                                         [this](shard::Slot slot) { return !slots_[slot].open(); });
}

bool SlotRoutes::BehindParked(const ShardOp& op) const {
  if (op.client == nullptr || op.client->first_parked >= op.number || op.slots.empty())
    return false;
  if (op.client->first_parked_barrier < op.number || op.is_barrier()) return true;
  if (op.command->route == redis::Route::kScan) {  // it walks on from the slot that it names
    return std::any_of(slots_.begin() + op.slots.front(), slots_.end(),
                       [&](const SlotRoute& route) {
                         return route.owner.gid != 0 && route.first_parked < op.number;
                       });
  }
  return std::any_of(op.slots.begin(), op.slots.end(),
                     [&](shard::Slot slot) { return slots_[slot].first_parked < op.number; });
}

bool SlotRoutes::BehindOutsider(const ShardOp& op) const {
  if (op.client == nullptr || op.client->first_outside >= op.number) return false;
  if (op.client->first_outside_barrier < op.number || op.is_barrier()) return true;
  return std::ranges::any_of(
      op.slots, [&](shard::Slot slot) { return slots_[slot].first_outside < op.number; });
}

void SlotRoutes::Wake() {
  for (SlotRoute& route : slots_) route.paused = false;
  if (parked_.empty()) return;
  for (ShardOp* op = &parked_.front(); op != nullptr; op = op->next.get()) op->refused_by = 0;
}

// An op that has timed out in its round holds up no other.
void SlotRoutes::Park(OpPtr op) {
  op->state = OpState::kParked;
  auto mark = [&op](uint64_t& parked, uint64_t& outside) {
    if (op->in_round && op->answered) return;
    parked = std::min(parked, op->number);
    if (!op->in_round) outside = std::min(outside, op->number);
  };
  if (ClientState* client = op->client; client != nullptr) {
    ++client->parked;
    client->script_parked |= !op->in_round && op->has_command(redis::UsesUnnamedKeys);
    mark(client->first_parked, client->first_outside);
    if (op->is_barrier()) mark(client->first_parked_barrier, client->first_outside_barrier);
  }
  for (shard::Slot slot : op->slots) mark(slots_[slot].first_parked, slots_[slot].first_outside);
  parked_.PushBack(std::move(op));
}

std::vector<OpPtr> SlotRoutes::TakeParked() {
  std::vector<OpPtr> ops = parked_.TakeInOrder();
  for (const OpPtr& op : ops) NoteUnparked(op->client);
  for (SlotRoute& route : slots_) route.first_parked = route.first_outside = UINT64_MAX;
  return ops;
}

std::vector<OpPtr> SlotRoutes::TakeUnwanted() {
  std::vector<OpPtr> ops;
  while (!parked_.empty() && parked_.front().unwanted() && !parked_.front().in_round) {
    ops.push_back(parked_.PopFront());
    NoteUnparked(ops.back()->client);
  }
  return ops;
}

}  // namespace kdb::routing
