// The groups that a restore fills.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "pkg/wire/import.h"

namespace kdb::backup {

// Not thread-safe. Errors are those of routing::ImportSender.
class ImportTarget {
 public:
  virtual ~ImportTarget() = default;

  // Ops are executed in the order sent. It may return before the op is, and blocks while several
  // are under way. An error is that of any op since the last Drain.
  virtual absl::Status Send(uint64_t gid, const wire::Import& import) = 0;
  // Waits for all ops, and returns the first error since the last call.
  virtual absl::Status Drain() = 0;
  // Returns the log time in the last answer. Call it after a Drain that succeeded.
  virtual int64_t LastAnswerMs() = 0;
};

}  // namespace kdb::backup
