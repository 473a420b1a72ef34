// Closes a data directory that a looser umask has left open.
#pragma once

#include <string>

#include "absl/status/status.h"

namespace kdb::datadir {

// Applies MakePrivate to each part of `dir` that has data or password hashes, and to `dir` itself
// unless it has folders of other programs. It works on the real file system, goes on after an
// error, and returns the first one.
absl::Status CloseToOtherUsers(const std::string& dir);

}  // namespace kdb::datadir
