// Applies the log entries for the limits of databases. Errors are the engine's.
#pragma once

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/kv/entry_executor.h"
#include "pkg/kv/limits/limit_entries.h"

namespace kdb::kv {

// Returns those of `limited` that apply. The limit of database 0 needs all slots in this group.
redis::DatabaseSet LimitsInForce(redis::DatabaseSet limited, const Ownership& ownership);

absl::StatusOr<LimitResult> ApplyLimitChange(const LimitChange& change, GroupState& state,
                                             exec::Environment& env);
absl::StatusOr<LimitResult> ApplyMeasurement(const Measurement& measurement, GroupState& state,
                                             exec::Environment& env, exec::OnDueKeys on_due);

}  // namespace kdb::kv
