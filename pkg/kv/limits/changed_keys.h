// Collects the keys that change in the databases that a leader measures. It is no part of the
// state.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/mutex.h"
#include "pkg/redis/databases.h"
#include "pkg/storage/engine.h"
#include "pkg/storage/overlay.h"

namespace kdb::kv {

// Thread-safe. Indexes are those of log entries. It does not see range deletions.
class ChangedKeys {
 public:
  explicit ChangedKeys(size_t max_bytes = 16 << 20) : max_bytes_(max_bytes) {}

  // Returns an index. All changes of the database after it will be collected.
  uint64_t Follow(uint8_t database);
  void Forget(uint8_t database);

  // Call it before the engine gets the changes of the entries up to `index`.
  void Note(const storage::Overlay& changes, uint64_t index, const storage::Engine& engine);
  // Removes and returns the keys that changed up to `index`, sorted and each once. nullopt: the
  // database is not followed. That also happens when all keys together pass `max_bytes`.
  std::optional<std::vector<std::string>> Take(uint8_t database, uint64_t index);

  // A snapshot keeps the write buffer from reusing memory, so a meter holds none between changes.
  // True: no change waits, and Note will take a snapshot right before the next one.
  bool Rest(uint8_t database);
  // Ends the rest. Returns that snapshot, or null if nothing has changed.
  std::unique_ptr<storage::Snapshot> Wake(uint8_t database);

 private:
  class Collector;
  struct Change {
    uint64_t index;
    std::string key;

    size_t bytes() const { return sizeof(Change) + key.size(); }
  };

  void ForgetLocked(uint8_t database) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const size_t max_bytes_;
  Mutex mu_;
  redis::DatabaseSet followed_ ABSL_GUARDED_BY(mu_);
  redis::DatabaseSet resting_ ABSL_GUARDED_BY(mu_);
  std::array<std::unique_ptr<storage::Snapshot>, redis::kDatabases> before_ ABSL_GUARDED_BY(mu_);
  uint64_t index_ ABSL_GUARDED_BY(mu_) = 0;
  size_t bytes_ ABSL_GUARDED_BY(mu_) = 0;
  std::array<std::vector<Change>, redis::kDatabases> changes_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::kv
