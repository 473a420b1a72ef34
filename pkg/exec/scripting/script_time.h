// The time that TIME answers in scripts. From kRisingTimeLevel on, a group stores the last answer,
// so each run reads a later time than the run before it. All times here are wall time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

// A time that is further ahead of the group's calendar does not count. Otherwise TIME would stand
// still after a wrong clock, until the right time had caught up.
inline constexpr int64_t kMaxScriptTimeLeadMs = 10'000;

std::string ScriptTimeKey();
// Returns microseconds, or nullopt if the record is damaged.
std::optional<int64_t> DecodeScriptTime(std::string_view record);

// The errors of the following functions are the engine's, or DATA_LOSS for a damaged record.

// Returns the stored time in microseconds, or 0 if there is none.
absl::StatusOr<int64_t> ReadScriptTime(const storage::Reader& reader);
// Returns the time of a new run in microseconds. It stores that time, except outside the log.
absl::StatusOr<int64_t> NextScriptTime(Environment& env);
// Raises the stored time to that of another group, whose keys have come here.
absl::Status AdoptScriptTime(int64_t time_us, int64_t wall_now_ms, storage::Overlay& writer);

}  // namespace kdb::exec
