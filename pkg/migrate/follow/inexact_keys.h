// Tracks the keys of writes whose result may differ between Redis and ERaftKDB.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "pkg/base/mutex.h"
#include "pkg/migrate/compare/compare.h"
#include "pkg/migrate/follow/peer.h"

namespace kdb::migrate::follow {

// Redis replicates commands such as SORT with ALPHA verbatim. The full comparison may already have
// passed their keys, so the switch compares those again. Thread-safe.
class InexactKeys {
 public:
  // Takes each write in order. A write that uses a tracked key adds all of its keys.
  void Note(Args args, uint8_t database);
  void Clear();
  // Returns nothing if there were too many keys to track.
  std::optional<compare::KeysByDatabase> Get() const;

 private:
  void AddLocked(std::string_view key, uint8_t database) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  compare::KeysByDatabase keys_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace kdb::migrate::follow
