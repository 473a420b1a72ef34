// Lists and reads the files of a data directory on which no member runs, for a rescue. They are
// named as the files of a snapshot are, so the same calls carry them. Nothing here writes.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/env/file_system.h"
#include "pkg/snapshot/manifest.h"

namespace kdb::snapshot {

// Lists the state, the log's segments and the reason for a quarantine, as "state.CURRENT",
// "log.ID.wal" and "quarantine". The manifest has no `meta`, and its id follows from its files.
absl::StatusOr<Manifest> ListDirectory(FileSystem& fs, const std::string& dir);

// Returns the path of a listed file below its directory, such as "state/CURRENT".
// INVALID_ARGUMENT: ListDirectory gives no such name.
absl::StatusOr<std::string> PathOfListed(const std::string& name);

// Blocks that the disk cannot read come as zeros, so only their checksums fail. NOT_FOUND: the part
// is of another listing, or its file is gone.
absl::StatusOr<std::string> ReadListed(FileSystem& fs, const std::string& dir,
                                       const Manifest& listing, const raftpb::SnapshotPart& part);

}  // namespace kdb::snapshot
