// The commands of the balancer. They are pure functions of the state and the command, and return
// whether the catalog changed. A refusal leaves the state as it was.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

inline constexpr int kMaxBalanceMoves = 16;  // in the catalog's history

absl::StatusOr<bool> ApplySetBalance(const metalog::SetBalance& command, catalog::Catalog* catalog);
// UNAVAILABLE: the catalog has changed, the balancer is off, or other slots move.
absl::StatusOr<bool> ApplyStartBalanceMove(const metalog::StartBalanceMove& command, uint64_t index,
                                           metalog::State* state);

}  // namespace kdb::meta
