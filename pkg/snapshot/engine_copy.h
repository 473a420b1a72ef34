// What the copies of a member's engine are copies of.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "pkg/snapshot/manifest.h"
#include "pkg/storage/engine.h"

namespace kdb::snapshot {

// Copies `engine` into the new directory `dir`, and says which entry the copy ends with.
absl::StatusOr<raftpb::SnapshotMeta> CopyEngine(storage::Engine& engine, const std::string& dir);

// Returns the checksums that the copy in `dir` has noted for its files.
absl::StatusOr<storage::FileChecksums> ChecksumsOfCopy(const storage::Engine& engine,
                                                       const std::string& dir);

// Whether the copy in `dir`, which came from elsewhere, is whole and ends with that entry: a file
// with every call. `engine`: any of its kind; it outlives the result.
Verification VerifyCopy(const storage::Engine& engine, const std::string& dir,
                        const raftpb::SnapshotMeta& meta);
// Like VerifyCopy, for files that are known to match the checksums in `manifest`. It reads the
// files again only if the copy has noted other checksums.
Verification VerifyStagedCopy(const storage::Engine& engine, const std::string& dir,
                              const Manifest& manifest);

}  // namespace kdb::snapshot
