// How much memory the process may use.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"

namespace kdb::process {

struct Memory {
  uint64_t bytes = 0;
  // By a control group: it is this process's own. Else it is the machine's, shared with others.
  bool limited = false;
};

// `root`: where /proc and /sys are; another one in tests.
Memory UsableMemory(const std::string& root = "");

// UsableMemory, or the size in the environment variable KDB_MEMORY_LIMIT if that is less.
// INVALID_ARGUMENT: the variable holds no size.
absl::StatusOr<Memory> ProcessMemory();
// The same with the variable's text, which may be null.
absl::StatusOr<Memory> WithLimit(const Memory& memory, const char* limit);

// The process's anonymous resident memory, which the kernel cannot reclaim. None: /proc lacks it.
std::optional<uint64_t> ResidentBytes(const std::string& root = "");

// `percent` of it for one purpose, in whole MiB within the bounds. Of a machine's memory, which
// others use as well, an eighth counts.
uint64_t ShareOf(const Memory& memory, uint64_t percent, uint64_t min_mib, uint64_t max_mib);

}  // namespace kdb::process
