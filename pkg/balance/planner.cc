#include "pkg/balance/planner.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

namespace kdb::balance {
namespace {

constexpr int kMaxExchanges = 64;
constexpr int kMaxPlanPasses = 8;

// Places the heavy slots, as if the light ones that may move were not there.
class HeavyPlacer {
 public:
  HeavyPlacer(const Shares& shares, const shard::SlotGroups& owners, std::span<const uint64_t> gids,
              const shard::SlotMask& pinned)
      : weights_(shares.slots),
        order_(HeaviestFirst(shares, shares.heavy & ~pinned)),
        fair_(kNearlyEqual / static_cast<double>(gids.size())),
        layout_(owners) {
    for (uint64_t gid : gids) sums_[gid] = {};
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
      if (pinned[slot]) Put(slot, owners[slot]);
    }
  }

  shard::SlotGroups Place() {
    std::vector<shard::Slot> surplus;
    for (shard::Slot slot : order_) {
      const uint64_t home = layout_[slot];
      if (sums_.contains(home) && (sums_[home].score() == 0 || ScoreWith(slot, home) <= fair_)) {
        Put(slot, home);
      } else {
        surplus.push_back(slot);
      }
    }
    for (shard::Slot slot : surplus) Put(slot, BestGroupFor(slot));
    for (int i = 0; i < kMaxExchanges; ++i) {
      if (!std::any_of(order_.rbegin(), order_.rend(),
                       [this](shard::Slot slot) { return Exchange(slot); })) {
        break;
      }
    }
    return layout_;
  }

 private:
  double ScoreWith(shard::Slot slot, uint64_t gid) const {
    return (sums_.at(gid) + weights_[slot]).score();
  }

  void Put(shard::Slot slot, uint64_t gid) {
    layout_[slot] = gid;
    sums_[gid] += weights_[slot];
  }

  void Shift(shard::Slot slot, uint64_t gid) {
    sums_[layout_[slot]] += weights_[slot] * -1;
    Put(slot, gid);
  }

  uint64_t BestGroupFor(shard::Slot slot) const {
    uint64_t best = sums_.begin()->first;
    for (const auto& [gid, sum] : sums_) {
      if (ScoreWith(slot, gid) < ScoreWith(slot, best)) best = gid;
    }
    const uint64_t home = layout_[slot];
    const bool stays =
        sums_.contains(home) && ScoreWith(slot, home) <= ScoreWith(slot, best) * kNearlyEqual;
    return stays ? home : best;
  }

  // Moves the slot, or swaps it for another, if that clearly relieves its group.
  bool Exchange(shard::Slot slot) {
    const uint64_t from = layout_[slot];
    const Weight source = sums_[from];
    if (source.score() <= fair_) return false;
    const auto helps = [&](uint64_t to, const Weight& moved) {
      return std::max((source - moved).score(), (sums_[to] + moved).score()) * kNearlyEqual <
             source.score();
    };
    if (const uint64_t to = BestGroupFor(slot); helps(to, weights_[slot])) {
      Shift(slot, to);
      return true;
    }
    for (shard::Slot other : order_) {
      if (!helps(layout_[other], weights_[slot] - weights_[other])) continue;
      Shift(slot, layout_[other]);
      Shift(other, from);
      return true;
    }
    return false;
  }

  const SlotWeights& weights_;
  const std::vector<shard::Slot> order_;
  const double fair_;  // a group up to this score gives no heavy slot away
  shard::SlotGroups layout_;
  GroupWeights sums_;
};

// Gives each light slot to the group with the lowest score, after one to each empty group.
shard::SlotGroups FillUp(const Shares& shares, const shard::SlotGroups& owners,
                         std::span<const uint64_t> gids, const shard::SlotMask& fixed) {
  GroupWeights sums;
  std::map<uint64_t, size_t> counts;
  Weight light;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (fixed[slot]) {
      sums[owners[slot]] += shares.slots[slot];
      ++counts[owners[slot]];
    } else {
      light = shares.slots[slot];
    }
  }
  const auto rank = [&](uint64_t gid) {
    return std::tuple(counts[gid] > 0, (sums[gid] + light).score(), gid);
  };
  std::set<std::tuple<bool, double, uint64_t>> queue;
  for (uint64_t gid : gids) queue.insert(rank(gid));
  for (size_t dealt = fixed.count(); dealt < shard::kSlots; ++dealt) {
    const uint64_t gid = std::get<2>(*queue.begin());
    queue.erase(queue.begin());
    sums[gid] += light;
    ++counts[gid];
    queue.insert(rank(gid));
  }
  return shard::DealSlots(owners, std::move(counts), fixed);
}

// The worst first. Nothing is gained below the mean, so no score is lower.
std::vector<double> RankedScores(const Shares& shares, const shard::SlotGroups& owners) {
  const GroupWeights sums = SumByGroup(shares.slots, owners);
  std::vector<double> scores;
  for (const auto& [gid, sum] : sums) {
    scores.push_back(std::max(sum.score(), 1 / static_cast<double>(sums.size())));
  }
  std::sort(scores.begin(), scores.end(), std::greater<>());
  return scores;
}

// True if a score falls below `part` of what it was, and no worse one rises. It looks beyond the
// worst score, which one huge slot may decide.
bool Improves(const Shares& shares, const shard::SlotGroups& before, const shard::SlotGroups& after,
              double part) {
  constexpr double kRise = 1.01;
  const std::vector<double> was = RankedScores(shares, before), is = RankedScores(shares, after);
  for (size_t i = 0; i < std::min(was.size(), is.size()) && is[i] <= was[i] * kRise; ++i) {
    if (is[i] < was[i] * part) return true;
  }
  return false;
}

shard::SlotGroups PlanOnce(const Shares& shares, const shard::SlotGroups& owners,
                           std::span<const uint64_t> gids, const shard::SlotMask& pinned) {
  const shard::SlotGroups placed = HeavyPlacer(shares, owners, gids, pinned).Place();
  shard::SlotMask fixed = shares.heavy | pinned;
  // Scripts without keys follow slot 0.
  if (std::ranges::binary_search(gids, placed[0])) fixed.set(0);
  const shard::SlotGroups even = shard::EvenLayout(placed, gids, fixed);
  const shard::SlotGroups filled = FillUp(shares, placed, gids, fixed);
  return Improves(shares, even, filled, 1 / kNearlyEqual) ? filled : even;
}

}  // namespace

shard::SlotGroups PlanByWeight(const Shares& shares, const shard::SlotGroups& owners,
                               std::span<const uint64_t> gids, const shard::SlotMask& pinned) {
  shard::SlotGroups layout = owners;
  // A pass depends on where the slots are. So it goes on until a repeated call would move nothing.
  for (int pass = 0; pass < kMaxPlanPasses; ++pass) {
    const shard::SlotGroups next = PlanOnce(shares, layout, gids, pinned);
    if (UsesExactly(layout, gids) && !Improves(shares, layout, next, kWorthMoving)) break;
    layout = next;
  }
  return layout;
}

bool UsesExactly(const shard::SlotGroups& owners, std::span<const uint64_t> gids) {
  return std::ranges::equal(std::set<uint64_t>(owners.begin(), owners.end()), gids);
}

}  // namespace kdb::balance
