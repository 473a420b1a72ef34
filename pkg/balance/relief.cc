#include "pkg/balance/relief.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace kdb::balance {
namespace {

constexpr size_t kMaxTargets = 8;

// The lists of slots to choose from, the cheapest to move first.
std::vector<std::vector<shard::Slot>> OffersOf(const Situation& situation, const Shares& shares,
                                               uint64_t from) {
  const shard::SlotMask owned = SlotsOwnedBy(situation.owners, from);
  const shard::SlotMask movable = owned & ~situation.fixed;
  std::vector<shard::Slot> light;
  for (shard::Slot slot = shard::kSlots - 1; slot > 0; --slot) {
    if (movable[slot] && !shares.heavy[slot]) light.push_back(slot);
  }
  const std::vector<shard::Slot> heavy = HeaviestFirst(shares, movable & shares.heavy);
  std::vector<shard::Slot> neighbours = heavy;
  std::erase(neighbours, HeaviestFirst(shares, owned).front());
  const auto with_light = [&light](std::vector<shard::Slot> slots) {
    slots.insert(slots.end(), light.begin(), light.end());
    return slots;
  };
  return {light, neighbours, with_light(neighbours), heavy, with_light(heavy)};
}

// The lightest first.
std::vector<uint64_t> TargetsOf(const Situation& situation, const GroupWeights& sums,
                                uint64_t from) {
  std::vector<uint64_t> gids;
  for (const auto& [gid, sum] : sums) {
    if (gid != from && situation.room.contains(gid)) gids.push_back(gid);
  }
  std::stable_sort(gids.begin(), gids.end(),
                   [&](uint64_t a, uint64_t b) { return sums.at(a).score() < sums.at(b).score(); });
  gids.resize(std::min(gids.size(), kMaxTargets));
  return gids;
}

// Takes each slot of `offer` that lowers the worse score. A group's last slot never does.
Relief TakeFrom(const shard::PlannedMove& offer, const Situation& situation, const Shares& shares,
                const GroupWeights& sums) {
  const double fair = kNearlyEqual / static_cast<double>(sums.size());
  Weight source = sums.at(offer.from), target = sums.at(offer.to);
  const double enough = source.score() * kWorthMoving;
  double room = situation.room.at(offer.to);
  Relief relief{.move = {.from = offer.from, .to = offer.to, .slots = {}}, .score = source.score()};
  for (shard::Slot slot : offer.slots) {
    const Weight& share = shares.slots[slot];
    const double score = std::max((source - share).score(), (target + share).score());
    if (score >= relief.score || situation.measured[slot].bytes > room) continue;
    // Slots rest after a move, so the target could not pass its surplus on.
    if (relief.score <= enough && (target + share).score() > fair) continue;
    source = source - share;
    target += share;
    room -= situation.measured[slot].bytes;
    relief.score = score;
    relief.move.slots.push_back(slot);
  }
  std::sort(relief.move.slots.begin(), relief.move.slots.end());
  return relief;
}

}  // namespace

std::optional<Relief> FindRelief(const Situation& situation, const Shares& shares, uint64_t from,
                                 absl::FunctionRef<bool(const shard::PlannedMove&)> allowed) {
  const GroupWeights sums = SumByGroup(shares.slots, situation.owners);
  const std::vector<uint64_t> targets = TargetsOf(situation, sums, from);
  const shard::Slot busiest = HeaviestFirst(shares, SlotsOwnedBy(situation.owners, from)).front();
  std::optional<Relief> best;
  double to_beat = sums.at(from).score() * kWorthMoving;
  for (const std::vector<shard::Slot>& slots : OffersOf(situation, shares, from)) {
    if (best && !slots.empty() && slots.front() == busiest) break;  // it moves only if it must
    for (uint64_t to : targets) {
      Relief relief = TakeFrom({.from = from, .to = to, .slots = slots}, situation, shares, sums);
      if (relief.move.slots.empty() || relief.score > to_beat || !allowed(relief.move)) continue;
      to_beat = relief.score / kNearlyEqual;
      best = std::move(relief);
    }
  }
  return best;
}

shard::SlotMask SlotsOwnedBy(const shard::SlotGroups& owners, uint64_t gid) {
  shard::SlotMask slots;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) slots[slot] = owners[slot] == gid;
  return slots;
}

}  // namespace kdb::balance
