// The steps of a rescue (FORMAT.md). Like all rules, these are pure functions of the state and the
// command.
#pragma once

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/meta_log.pb.h"
#include "proto/rescue.pb.h"

namespace kdb::meta {

// The catalog keeps this many reports.
inline constexpr int kMaxRescueReports = 8;

// Returns whether the catalog changed. A refusal leaves the state as it was. ALREADY_EXISTS:
// another run has changed or ended the rescue.
absl::StatusOr<bool> ApplyRescueStep(const catalog::RescueStep& step, uint64_t index,
                                     metalog::State* state);

// FAILED_PRECONDITION: one of the groups has reported lately, so the caller is only cut off from
// it. Reports are not in the log, so the leader checks this before it logs the step.
absl::Status CheckSilent(const catalog::RescueStep::Abandon& step, const catalog::Catalog& catalog,
                         const std::vector<rescuepb::HeardGroup>& heard);

// Makes the groups that a recovered catalog marks as ABANDONED part of its rescue.
void AbandonMarkedGroups(uint64_t index, metalog::State* state);

}  // namespace kdb::meta
