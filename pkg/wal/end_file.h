// The file `end`: how far the log was durable, kept apart from the blocks and the segment that it
// vouches for. FORMAT.md has the bytes.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/env/file_system.h"
#include "pkg/raft/types.h"

namespace kdb::wal {

// A place in the files, not a log index. It only moves forward, even when entries are superseded.
struct DurableEnd {
  uint64_t segment = 0;
  uint64_t incarnation = 0;
  uint64_t offset = 0;         // the segment's records below it are durable
  raft::Index last_index = 0;  // for messages
  raft::Term term = 0;         // of the hard state

  friend bool operator==(const DurableEnd&, const DurableEnd&) = default;
};

// Not thread-safe.
class EndFile {
 public:
  // `fs` outlives it. `dir` is the log's.
  EndFile(FileSystem& fs, std::string dir);

  // nullopt: the file is missing, or neither of its copies is intact.
  absl::StatusOr<std::optional<DurableEnd>> Read() const;
  // Durable on return; does nothing if `end` was written last. May be repeated after an error.
  absl::Status Write(const DurableEnd& end);

 private:
  // Also overwrites the copies of earlier runs.
  absl::Status WriteFirst(const std::string& copy);

  FileSystem& fs_;
  const std::string dir_;
  const std::string path_;
  std::unique_ptr<File> file_;  // null before the first write
  uint64_t next_copy_ = 0;
  DurableEnd written_;
};

}  // namespace kdb::wal
