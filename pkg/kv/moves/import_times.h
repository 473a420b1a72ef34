// The target of a move keeps this record of the source's log time, from the start of an attempt
// until it owns the slot. FORMAT.md has the record.
#pragma once

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/kv/time_crossing.h"
#include "pkg/wire/import.h"

namespace kdb::kv {

struct ImportTimes {
  TimeCrossing crossing = {};
  // The seal sets these two, in the target's log time. The source serves nothing of the slot after
  // its seal, so a later jump of its clocks does not count.
  int64_t log_time_ms = 0;
  int64_t expired_until_ms = 0;
};

// Returns the crossing for the attempt that this begin starts. The op has the source's clock.
TimeCrossing PlanCrossing(const wire::Import& begin, const exec::Environment& target);

// nullopt: the slot's attempt has no such record. An error is the engine's, or damage.
absl::StatusOr<std::optional<ImportTimes>> ReadImportTimes(const storage::Reader& reader,
                                                           shard::Slot slot);
// Deletes the record if `times` is nullopt.
void WriteImportTimes(shard::Slot slot, const std::optional<ImportTimes>& times,
                      storage::Overlay& writer);

}  // namespace kdb::kv
