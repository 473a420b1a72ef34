// The fence of a member whose group a rescue or a recovery has abandoned (FORMAT.md).
#pragma once

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/datadir/identity.h"
#include "pkg/env/file_system.h"

namespace kdb::datadir {

// Fences `dir` durably and for good. Safe to repeat. Stop the member first: it reads the fence only
// when it starts.
absl::Status Abandon(FileSystem& fs, const std::string& dir);

absl::StatusOr<bool> IsAbandoned(FileSystem& fs, const std::string& dir);

// Tells people why the member does not serve, and what to do with its directory.
std::string AbandonedAdvice(const std::string& dir, ServerKind kind = ServerKind::kKv);

}  // namespace kdb::datadir
