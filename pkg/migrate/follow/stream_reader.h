// Reads the commands of a replication stream from a spool.
#pragma once

#include <cstdint>
#include <string>

#include "pkg/migrate/follow/mark.h"
#include "pkg/migrate/follow/peer.h"
#include "pkg/migrate/follow/spool.h"
#include "pkg/resp/request_parser.h"

namespace kdb::migrate::follow {

// Not thread-safe.
class StreamReader {
 public:
  // `start` is the position of the spool's next byte.
  StreamReader(Spool& spool, const Position& start, size_t max_argument_bytes);

  // Returns the next command that may change data, which is valid until the next call. It is empty
  // if no such command has fully arrived, or once `end` is reached.
  absl::StatusOr<Args> Next(int64_t end = INT64_MAX);
  // Frees the memory of a large command. The last result of Next becomes invalid.
  void Trim();

  // After the last command that was read or skipped.
  int64_t offset() const { return offset_; }
  int64_t database() const { return database_; }

 private:
  absl::StatusOr<bool> ParseOne();

  Spool& spool_;
  const size_t max_argument_bytes_;
  resp::RequestParser parser_;
  std::string buffer_;
  size_t consumed_ = 0;  // of buffer_
  int64_t offset_;
  int64_t database_;
};

}  // namespace kdb::migrate::follow
