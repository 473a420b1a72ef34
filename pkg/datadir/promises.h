// The note that a member has run with leader leases (FORMAT.md).
#pragma once

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/env/file_system.h"

namespace kdb::datadir {

// Durable on return, and never removed. Call it before the member makes its first promise.
absl::Status NotePromises(FileSystem& fs, const std::string& dir);

absl::StatusOr<bool> MayHavePromised(FileSystem& fs, const std::string& dir);

}  // namespace kdb::datadir
