// What a power failure leaves of the record that RocksDB was appending to its MANIFEST.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/env/file_system.h"

namespace kdb::rocks {

// How many bytes of `manifest` count: all, but for a last record of which only the beginning is
// there and which goes on in zeros to the end of the file. A file's size can be durable before its
// data (ext4), and RocksDB takes such a record for damage. Nobody relies on it: the flush that it
// is about had not returned. A damaged record stays in if its end is there, or data follows it.
size_t WithoutTornTail(std::string_view manifest);

// Cuts such a record off the MANIFEST of the database in `dir`, durably. Does nothing where there
// is none, and leaves what is wrong otherwise for RocksDB to say. FAILED_PRECONDITION: another
// process has the database open.
absl::Status CutTornManifest(FileSystem& fs, const std::string& dir);

// Returns the path of the MANIFEST that CURRENT names; nullopt when `dir` has no database, or
// RocksDB will not open it.
absl::StatusOr<std::optional<std::string>> ManifestOf(FileSystem& fs, const std::string& dir);

}  // namespace kdb::rocks
