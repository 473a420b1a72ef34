// Keeps the machine's other users away from files with data. The owner and the group keep their
// rights, because Kubernetes shares a volume by its group.
#pragma once

#include <string>

#include "absl/status/status.h"

namespace kdb {

// Tightens the umask of this process and its children. Call it before any thread creates files.
void KeepNewFilesPrivate();

// Takes all rights to `path` from other users. It leaves alone what is missing, what belongs to
// another user, and a directory that is meant for everybody (the sticky bit).
absl::Status MakePrivate(const std::string& path);

}  // namespace kdb
