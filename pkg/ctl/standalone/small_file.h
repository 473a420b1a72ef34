// Reads the files that a standalone's arguments name.
#pragma once

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"

namespace kdb::ctl {

// Reads in sequence, so the file may be a pipe. "-" is standard input. INVALID_ARGUMENT names the
// cause and the cure, but not the path: that may be a password in the wrong place.
absl::StatusOr<std::string> ReadSmallFile(const std::string& path, size_t max_kib);

}  // namespace kdb::ctl
