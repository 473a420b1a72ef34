#include "pkg/balance/weights.h"

#include <numeric>

#include "pkg/shard/database.h"

namespace kdb::balance {
namespace {

constexpr double kHeavyFactor = 4;  // times the mean slot
constexpr double kLargeSlotBytes = 4 << 20;
constexpr double kLargeSlotKeys = 100;
constexpr double kBusyDatabase = 5'000;
// For a whole cluster, and for a slot of database 0, where mildly hot keys come and go.
constexpr double kBusy = 50'000;
// Once the cluster's bytes or load reach `kMuch`, each total counts as at least `kLeastBesideMuch`.
// Otherwise a plan could move 100 GB to balance a thousandth of a core.
constexpr Weight kMuch{.bytes = 1 << 30, .load = 500'000};
constexpr Weight kLeastBesideMuch{.bytes = 256 << 20, .load = 500'000};

bool StandsOut(double figure, double total) {
  return figure > kHeavyFactor * total / shard::kSlots;
}

// Fills in one figure of `shares`. Without `uneven`, all slots get the same.
void ShareOut(const SlotWeights& measured, double Weight::*figure, bool uneven, Shares& shares) {
  const Weight sum = TotalOf(measured);
  const bool much = sum.bytes >= kMuch.bytes || sum.load >= kMuch.load;
  const double total = std::max(sum.*figure, much ? kLeastBesideMuch.*figure : 0);
  shares.total.*figure = total;
  shard::SlotMask heavy;
  double rest = 0;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    heavy[slot] = uneven && StandsOut(measured[slot].*figure, sum.*figure);
    if (!heavy[slot]) rest += measured[slot].*figure;
  }
  const double light = rest / static_cast<double>(shard::kSlots - heavy.count());
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    shares.slots[slot].*figure = (heavy[slot] ? measured[slot].*figure : light) / total;
  }
  shares.heavy |= heavy;
}

}  // namespace

Shares SharesOf(const SlotWeights& measured) {
  const Weight total = TotalOf(measured);
  bool large = false, busy = false;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    const Weight& weight = measured[slot];
    const bool many_keys = weight.keys >= kLargeSlotKeys && StandsOut(weight.keys, total.keys);
    large |= StandsOut(weight.bytes, total.bytes) && (many_keys || weight.bytes >= kLargeSlotBytes);
    busy |= StandsOut(weight.load, total.load) &&
            weight.load >= (shard::DatabaseIn(slot) != 0 ? kBusyDatabase : kBusy);
  }
  Shares shares;
  if (large || total.bytes >= kSmallCluster) ShareOut(measured, &Weight::bytes, large, shares);
  if (busy || total.load >= kBusy) ShareOut(measured, &Weight::load, busy, shares);
  return shares;
}

std::vector<shard::Slot> HeaviestFirst(const Shares& shares, const shard::SlotMask& slots) {
  std::vector<shard::Slot> order;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (slots[slot]) order.push_back(slot);
  }
  const auto cost = [&](shard::Slot slot) {
    return shares.slots[slot].score() + shares.slots[slot].load;
  };
  std::stable_sort(order.begin(), order.end(),
                   [&](shard::Slot a, shard::Slot b) { return cost(a) > cost(b); });
  return order;
}

Weight TotalOf(const SlotWeights& weights) {
  return std::accumulate(weights.begin(), weights.end(), Weight());
}

GroupWeights SumByGroup(const SlotWeights& weights, const shard::SlotGroups& owners) {
  GroupWeights sums;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) sums[owners[slot]] += weights[slot];
  return sums;
}

}  // namespace kdb::balance
