#include "pkg/balance/balancer.h"

#include <algorithm>
#include <functional>
#include <vector>

namespace kdb::balance {
namespace {

constexpr size_t kMaxHistory = 150;  // 25 hours with the default options
constexpr size_t kMaxSources = 8;
constexpr int kRestsToWatch = 4;
constexpr double kLeastOverload = 200'000;  // a fifth of a core

// A flush can change a small cluster's shares, and must not move a slot. An idle cluster's load
// must not decide where its bytes go.
Shares ReliableShares(SlotWeights measured, const shard::SlotGroups& owners) {
  const bool small = TotalOf(measured).bytes < kSmallCluster;
  bool idle = true;
  for (const auto& [gid, sum] : SumByGroup(measured, owners)) idle &= sum.load < kLeastOverload;
  for (Weight& weight : measured) {
    if (small) weight.bytes = 0;
    if (idle) weight.load = 0;
  }
  return SharesOf(measured);
}

bool IsOverload(Weight share, const Shares& all, size_t groups) {
  if (share.load * all.total.load < kLeastOverload) share.load = 0;
  return share.score() * static_cast<double>(groups) > kOverload;
}

}  // namespace

Verdict Balancer::Look(SteadyTime now, const Situation& situation) {
  Record(now, situation.measured);
  const Shares shares = ReliableShares(smoothed_, situation.owners);
  const GroupWeights sums = SumByGroup(shares.slots, situation.owners);
  // The average alone would stretch a short burst into a long overload.
  const Shares present = ReliableShares(situation.measured, situation.owners);
  const GroupWeights present_sums = SumByGroup(present.slots, situation.owners);
  std::vector<std::pair<double, uint64_t>> due;
  for (const auto& [gid, sum] : sums) {
    if (!IsOverload(sum, shares, sums.size()) ||
        !IsOverload(present_sums.at(gid), present, sums.size())) {
      overloaded_since_.erase(gid);
    } else if (now - overloaded_since_.try_emplace(gid, now).first->second >= options_.after) {
      due.emplace_back(sum.score(), gid);
    }
  }
  if (!shares.matter()) return {.kind = Verdict::Kind::kTooSmall};
  if (overloaded_since_.empty()) return {.kind = Verdict::Kind::kBalanced};
  std::sort(due.begin(), due.end(), std::greater<>());
  due.resize(std::min(due.size(), kMaxSources));
  Verdict verdict{.kind = Verdict::Kind::kWatching, .gid = overloaded_since_.begin()->first};
  for (const auto& [score, gid] : due) {
    Verdict found = Relieve(situation, shares, gid);
    if (found.kind == Verdict::Kind::kMove) return found;
    if (verdict.kind != Verdict::Kind::kSlotTooHeavy) verdict = std::move(found);
  }
  return verdict;
}

void Balancer::Interrupt() {
  looked_.reset();
  overloaded_since_.clear();
}

void Balancer::Record(SteadyTime now, const SlotWeights& measured) {
  if (!began_) began_ = now;
  if (now - *began_ >= kRestsToWatch * options_.rest) relieved_.clear();
  // Figures from before an overload have all but faded when its move is due.
  const std::chrono::duration<double> memory = options_.after / 4.0;
  const double part = looked_ ? std::min(1.0, (now - *looked_) / memory) : 1.0;
  looked_ = now;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    smoothed_[slot] += (measured[slot] - smoothed_[slot]) * part;
  }
  if (!history_.empty() && now - history_.back().first < options_.after) return;
  if (history_.size() == kMaxHistory) history_.pop_front();
  history_.emplace_back(now, SharesOf(smoothed_));
}

Verdict Balancer::Relieve(const Situation& situation, const Shares& shares, uint64_t gid) const {
  const GroupWeights sums = SumByGroup(shares.slots, situation.owners);
  const Weight share = sums.at(gid);
  const auto allowed = [&](const shard::PlannedMove& move) {
    if (relieved_.contains(move.to) && !IsOverload({.bytes = share.bytes}, shares, sums.size())) {
      return false;
    }
    return !WouldHaveOverloaded(move, situation.owners, shares.total.load,
                                share.score() * kWorthMoving);
  };
  if (const std::optional<Relief> relief = FindRelief(situation, shares, gid, allowed)) {
    return {.kind = Verdict::Kind::kMove,
            .gid = gid,
            .share = share,
            .relief = *relief,
            .heavy = shares.heavy};
  }
  for (shard::Slot slot : HeaviestFirst(shares, SlotsOwnedBy(situation.owners, gid))) {
    if (!IsOverload(shares.slots[slot], shares, sums.size())) continue;
    return {.kind = Verdict::Kind::kSlotTooHeavy,
            .gid = gid,
            .share = shares.slots[slot],
            .slot = slot};
  }
  return {.kind = Verdict::Kind::kUneven, .gid = gid, .share = share};
}

// Load that alternates slowly would otherwise send the same slots back and forth for ever.
bool Balancer::WouldHaveOverloaded(const shard::PlannedMove& move, const shard::SlotGroups& owners,
                                   double total_load, double limit) const {
  for (const auto& [time, past] : history_) {
    double target = 0, moved = 0;
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
      if (owners[slot] == move.to) target += past.slots[slot].load;
    }
    for (shard::Slot slot : move.slots) moved += past.slots[slot].load;
    // A large share of a quiet hour is no overload.
    const bool overloaded =
        (target + moved) * past.total.load > limit * std::max(past.total.load, total_load);
    // Slots that were that busy on their own would have overloaded any group.
    if (overloaded && target + moved > std::max(target, moved) * kNearlyEqual) return true;
  }
  return false;
}

}  // namespace kdb::balance
