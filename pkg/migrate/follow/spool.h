// A bounded queue of bytes on disk, for the writes that the target has not taken yet.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "pkg/base/mutex.h"
#include "pkg/migrate/follow/runtime.h"

namespace kdb::migrate::follow {

// One thread may append while another one takes.
class Spool {
 public:
  Spool(Runtime& runtime, uint64_t max_bytes);

  // RESOURCE_EXHAUSTED: the bound is reached, or the disk does not take the bytes.
  absl::Status Append(std::string_view bytes);
  // Moves some bytes to the end of `out`. Returns false if there are none.
  absl::StatusOr<bool> Take(std::string& out);

 private:
  absl::Status Store(std::string_view bytes);

  Runtime& runtime_;
  const uint64_t max_bytes_;
  const uint64_t file_bytes_;
  std::atomic<uint64_t> appended_ = 0;
  std::atomic<uint64_t> taken_ = 0;
  File* last_ = nullptr;  // only for the appending thread, and until the file is full
  Mutex mutex_;
  std::deque<std::unique_ptr<File>> files_ ABSL_GUARDED_BY(mutex_);
};

// Adds advice to an error of a scratch file.
absl::Status ScratchError(const absl::Status& cause);

}  // namespace kdb::migrate::follow
