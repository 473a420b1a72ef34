// Reads the owners of slots from meta's state, and writes them back.
#pragma once

#include <array>
#include <cstdint>

#include "pkg/shard/rebalance.h"
#include "pkg/shard/slot_table.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

using Owners = std::array<shard::SlotOwner, shard::kSlots>;

// The epoch of a slot that has never moved.
inline constexpr uint64_t kFirstEpoch = 1;

Owners OwnersOf(const catalog::Catalog& catalog);
void SetOwners(const Owners& owners, catalog::Catalog* catalog);
// The group of each slot, counting assignments that their group has not confirmed yet.
shard::SlotGroups AssignedGroups(const metalog::State& state);

// True if the group owns a slot, is being assigned one, or is the source or target of a move.
bool IsInUse(const metalog::State& state, uint64_t gid);

}  // namespace kdb::meta
