// Lists the newest part of the archived log, without listing all of it.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/backup/repository.h"

namespace kdb::backup {

// Returns at least the segments with entries that were logged after `time_ms`, by group. `spans`
// are the newest marks, in order. It lists the whole log unless they begin by that time, and show
// one chain without a move since then.
absl::StatusOr<std::map<uint64_t, std::vector<LogSpan>>> ListLogSince(
    Repository& repository, const std::vector<MarkSpan>& spans, int64_t time_ms);

}  // namespace kdb::backup
