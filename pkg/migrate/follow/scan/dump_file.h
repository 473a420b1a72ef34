// Turns replies to DUMP into an RDB file, so that the loader of files can check and split them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "pkg/env/file_system.h"

namespace kdb::migrate::follow {

// No payload has to fit in memory. The file has no checksum. Not thread-safe.
class DumpFile {
 public:
  // `file` is empty, and outlives this object. All keys belong to `database`.
  DumpFile(File& file, uint8_t database);

  // The key gets into the file with the first piece of its payload.
  void BeginKey(std::string_view key, std::optional<int64_t> expire_ms);
  // `rest` is the number of the payload's bytes after this piece.
  absl::Status Append(std::string_view piece, size_t rest);
  absl::Status Finish();

  uint64_t bytes() const { return written_ + buffer_.size(); }

 private:
  absl::Status Flush();

  File& file_;
  std::string buffer_;
  uint64_t written_ = 0;
  std::string_view key_;
  std::optional<int64_t> expire_ms_;
  bool is_at_type_ = false;
  std::string footer_;  // of the last payload: its version and checksum
};

}  // namespace kdb::migrate::follow
