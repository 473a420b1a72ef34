// A disk that loses the end of a raft log, although it was synced.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/env/file_system.h"

namespace kdb::sim {

struct LogPlace {
  std::string segment;  // the file's name
  uint64_t offset = 0;  // 0: the whole file
};

// The start of the newest segment, or of the block in which its last entry begins. It reads only
// the segments, so it does not depend on what the server has noted.
absl::StatusOr<LogPlace> FindLogEnd(FileSystem& fs, const std::string& dir, bool whole_segment);

// From `place` on, blocks read as zeros and segments are gone. No file may be open.
absl::Status LoseLogFrom(FileSystem& fs, const std::string& dir, const LogPlace& place);

}  // namespace kdb::sim
