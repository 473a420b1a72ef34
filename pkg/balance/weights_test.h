// Weights and layouts for tests.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <numeric>
#include <vector>

#include "pkg/balance/weights.h"
#include "pkg/base/random.h"
#include "pkg/shard/database.h"

namespace kdb::balance {

inline constexpr Weight kLarge{.bytes = 1e8, .keys = 1e6};
inline constexpr Weight kLoaded{.load = 1e5};

// Database 0 is spread over all slots.
inline SlotWeights WithDatabases(const std::map<uint8_t, Weight>& databases) {
  SlotWeights weights{};
  for (const auto& [database, weight] : databases) {
    if (database == 0) {
      weights.fill(weight * (1.0 / shard::kSlots));
    } else {
      weights[shard::SlotOfDatabase(database)] += weight;
    }
  }
  return weights;
}

// Databases 1 to `count`.
inline SlotWeights EqualDatabases(uint8_t count, const Weight& each) {
  std::map<uint8_t, Weight> databases;
  for (uint8_t database = 1; database <= count; ++database) databases[database] = each;
  return WithDatabases(databases);
}

// Changes each slot by up to `part` of its weight.
inline SlotWeights WithNoise(SlotWeights weights, double part, Random& random) {
  for (Weight& weight : weights) weight = weight * (1 + part * (2 * random.Fraction() - 1));
  return weights;
}

inline std::vector<uint64_t> FirstGroups(size_t count) {
  std::vector<uint64_t> gids(count);
  std::iota(gids.begin(), gids.end(), 1);
  return gids;
}

inline shard::SlotGroups EvenOver(size_t groups) {
  return shard::EvenLayout({}, FirstGroups(groups), {});
}

// As a multiple of the mean.
inline double WorstScore(const SlotWeights& weights, const shard::SlotGroups& owners) {
  const GroupWeights sums = SumByGroup(SharesOf(weights).slots, owners);
  double worst = 0;
  for (const auto& [gid, sum] : sums) worst = std::max(worst, sum.score());
  return worst * static_cast<double>(sums.size());
}

}  // namespace kdb::balance
