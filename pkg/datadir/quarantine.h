// A directory whose data is damaged serves no more, also when it looks well at the next start:
// RocksDB notices a bad block only when it is read (FORMAT.md).
#pragma once

#include <string>

#include "absl/status/status.h"
#include "pkg/env/file_system.h"

namespace kdb::datadir {

// Says so in `dir`, durably. The first reason stays, unless `why` has kHasLostWrites.
absl::Status Quarantine(FileSystem& fs, const std::string& dir, const absl::Status& why);

// DATA_LOSS with the reason and what to do.
absl::Status CheckNotQuarantined(FileSystem& fs, const std::string& dir);

// Ends a quarantine whose reason is the lost end of the log, and no other. The log is checked again
// when the member starts. Call it before the directory is opened. FAILED_PRECONDITION: it is in
// use.
absl::Status LiftQuarantineOfLostEnd(FileSystem& fs, const std::string& dir);

}  // namespace kdb::datadir
