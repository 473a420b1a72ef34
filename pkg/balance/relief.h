// Finds one move that relieves a group. It is a pure function.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "absl/functional/function_ref.h"
#include "pkg/balance/weights.h"
#include "pkg/shard/rebalance.h"

namespace kdb::balance {

// The cluster at one moment. Every slot has an owner.
struct Situation {
  shard::SlotGroups owners{};
  SlotWeights measured{};
  shard::SlotMask fixed;            // pinned or resting
  std::map<uint64_t, double> room;  // the bytes that each group may take; absent: it takes no slot
};

struct Relief {
  shard::PlannedMove move;
  double score = 0;  // the worse of both groups afterwards
};

// Both groups end a tenth below the present score of `from`, which keeps a slot. It prefers light
// slots, then the neighbours of the busiest one. nullopt: no such move is `allowed`.
std::optional<Relief> FindRelief(const Situation& situation, const Shares& shares, uint64_t from,
                                 absl::FunctionRef<bool(const shard::PlannedMove&)> allowed);

shard::SlotMask SlotsOwnedBy(const shard::SlotGroups& owners, uint64_t gid);

}  // namespace kdb::balance
