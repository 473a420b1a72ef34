// Decides where SetGroups puts the slots. It is a pure function of the state and the reports.
#pragma once

#include <cstdint>
#include <span>

#include "proto/meta.pb.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

struct Spread {
  metalog::SetGroups command;  // for the log
  metapb::Plan plan;           // for the caller
};

// `gids` is ascending, and has 1 to kSlots distinct groups. Missing reports never make it fail: the
// last plan by weight stands, or else the slots are counted.
Spread ChooseSpread(const metalog::State& state, std::span<const uint64_t> gids,
                    std::span<const metapb::GroupUsage> reports);

}  // namespace kdb::meta
