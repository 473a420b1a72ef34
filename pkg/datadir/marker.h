// Empty files that record a fact about a data directory.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "pkg/base/status.h"
#include "pkg/env/file_system.h"

namespace kdb::datadir {

// Creates `path` in `dir`, durably. Safe to repeat. A full disk still has room for an empty file.
inline absl::Status WriteMarker(FileSystem& fs, const std::string& dir, const std::string& path) {
  KDB_ASSIGN_OR_RETURN(const auto file, fs.Open(path, OpenMode::kCreateOrTruncate));
  KDB_RETURN_IF_ERROR(file->Sync());
  KDB_RETURN_IF_ERROR(file->Close());
  return fs.SyncDir(dir);
}

}  // namespace kdb::datadir
