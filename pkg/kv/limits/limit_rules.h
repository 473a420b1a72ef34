// Applies the log entries for the limits of databases. Errors are the engine's.
#pragma once

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/kv/entry_executor.h"
#include "pkg/kv/limits/limit_entries.h"

namespace kdb::kv {

absl::StatusOr<LimitResult> ApplyLimitChange(const LimitChange& change, GroupState& state,
                                             exec::Environment& env);
absl::StatusOr<LimitResult> ApplyMeasurement(const Measurement& measurement, GroupState& state,
                                             exec::Environment& env, exec::OnDueKeys on_due);

}  // namespace kdb::kv
