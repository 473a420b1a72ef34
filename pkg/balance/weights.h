// The weights of slots, and the one score by which the planner and the balancer judge a group.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <vector>

#include "pkg/shard/rebalance.h"

namespace kdb::balance {

// Measured figures, or shares of the cluster's total.
struct Weight {
  double bytes = 0;
  double load = 0;  // microseconds of processor time per second
  double keys = 0;

  // For shares.
  double score() const { return std::max(bytes, load); }

  Weight operator+(const Weight& other) const {
    return {bytes + other.bytes, load + other.load, keys + other.keys};
  }
  Weight operator*(double factor) const { return {bytes * factor, load * factor, keys * factor}; }
  Weight operator-(const Weight& other) const { return *this + other * -1; }
  Weight& operator+=(const Weight& other) { return *this = *this + other; }
};

using SlotWeights = std::array<Weight, shard::kSlots>;
using GroupWeights = std::map<uint64_t, Weight>;

// Below this many bytes in all, write buffers and their flushes distort the sizes.
inline constexpr double kSmallCluster = 32 << 20;
// Moves pay if a score falls to this part of what it was.
inline constexpr double kWorthMoving = 0.9;
// Scores within this factor count as equal, and the cheaper choice wins.
inline constexpr double kNearlyEqual = 1.05;

// The measured weights without their noise (README.md).
struct Shares {
  SlotWeights slots{};    // bytes add up to 1, or to less if they hardly matter; loads too
  shard::SlotMask heavy;  // all other slots have equal shares
  Weight total;  // the measured figures that a share of 1 stands for; 0: they do not matter

  bool matter() const { return total.score() > 0; }
};

Shares SharesOf(const SlotWeights& measured);
// Those of `slots`, in the order in which they should stay: the busiest and largest first.
std::vector<shard::Slot> HeaviestFirst(const Shares& shares, const shard::SlotMask& slots);

Weight TotalOf(const SlotWeights& weights);
GroupWeights SumByGroup(const SlotWeights& weights, const shard::SlotGroups& owners);

}  // namespace kdb::balance
