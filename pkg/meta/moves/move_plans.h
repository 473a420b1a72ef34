// Builds the commands that start and advance moves, from calls and from the leader's state.
#pragma once

#include <cstdint>
#include <span>

#include "proto/meta.pb.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

// Gives the slots, which are in range, to the requested group.
metalog::PlanMoves PlanOf(const metalog::State& state, const metapb::MoveRequest& request);
// Leads to the catalog's goal for `gids`, or else to an even spread (pkg/shard/goal.h).
metalog::PlanMoves SpreadPlan(const metalog::State& state, std::span<const uint64_t> gids);
// The moves of the catalog that have this index.
metalog::PlanMoves MovesOfPlan(const catalog::Catalog& catalog, uint64_t index);
// The part of a report that the catalog does not have yet. It has no parts if there is nothing new.
metalog::SlotsMoved NewsIn(const metapb::ReportRequest& report, const catalog::Catalog& catalog);

}  // namespace kdb::meta
