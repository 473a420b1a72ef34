// The commands that move slots between groups. Like all rules, these are pure functions of the
// state and the command (catalog_rules.h).
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

// These return whether the catalog changed. A refusal leaves the state as it was; UNAVAILABLE
// means that the caller should look at the state again and retry.
absl::StatusOr<bool> ApplyPlanMoves(const metalog::PlanMoves& command, uint64_t index,
                                    metalog::State* state);
bool ApplyCancelMove(const metalog::CancelMove& command, catalog::Catalog* catalog);
// Ignores moves and slots that the catalog no longer lists: reports are repeated, and may be late.
bool ApplySlotsMoved(const metalog::SlotsMoved& command, catalog::Catalog* catalog);
absl::StatusOr<bool> ApplySetGroups(const metalog::SetGroups& command, metalog::State* state);

// FAILED_PRECONDITION says why the group cannot be retired yet.
absl::Status CheckMayLeave(const metalog::State& state, uint64_t gid);

// nullptr when there is none.
const catalog::Move* FindMove(const catalog::Catalog& catalog, uint64_t index, uint64_t from,
                              uint64_t to);

}  // namespace kdb::meta
