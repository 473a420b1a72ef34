// Fits a member's settings to what its disk can hold.
#pragma once

#include "cmd/process/disk_sizes.h"
#include "pkg/member/member_server.h"

namespace kdb::process {

// Applies the bounds of the log and of the disk's levels, logs what it lowers, and returns all
// bounds. A disk that does not tell its size counts as large.
DiskSizes FitToDisk(const member::Environment& env, member::ServerOptions& server);

// Sets the limits of log retention by LogRetentionFor. It leaves log-hold alone if `hold_is_given`.
void FitLogRetention(FileSystem& fs, uint64_t memory_bytes, bool hold_is_given,
                     member::ServerOptions& server);

}  // namespace kdb::process
