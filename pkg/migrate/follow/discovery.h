// Asks the source and the target what a live import must know before it copies.
#pragma once

#include <string>
#include <vector>

#include "pkg/migrate/follow/options.h"
#include "pkg/migrate/follow/runtime.h"
#include "pkg/migrate/follow/source.h"
#include "pkg/migrate/import/survey.h"

namespace kdb::migrate::follow {

// With a survey, it also probes the limits that the proxy does not report.
absl::StatusOr<TargetLimits> AskLimits(Runtime& runtime, const Options& options,
                                       const Survey* survey);
// Returns all primaries of the source that has a server at `address`, in the order of their slots.
absl::StatusOr<std::vector<SourceState>> FindPrimaries(Runtime& runtime, const Options& options,
                                                       const std::string& address);
// Returns a warning for each of the source's settings that changes what an application gets.
std::vector<std::string> SettingsLeftBehind(const Options& options, const SourceState& primary);

}  // namespace kdb::migrate::follow
