// Measures the live bytes of one database, outside the log.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/kv/limits/changed_keys.h"
#include "pkg/kv/limits/large_collections.h"
#include "pkg/storage/engine.h"

namespace kdb::kv {

// Counts all keys once, in steps, and adds the difference of each key that changes between two
// snapshots. So its errors do not add up. Until the count has ended, it goes on from the size in
// the database's record. After an error it is useless. Not thread-safe.
class DatabaseMeter {
 public:
  // `changes` outlives the meter.
  DatabaseMeter(uint8_t database, ChangedKeys& changes)
      : database_(database), changes_(changes), first_index_(changes.Follow(database)) {}
  ~DatabaseMeter() { changes_.Forget(database_); }
  DatabaseMeter(const DatabaseMeter&) = delete;
  DatabaseMeter& operator=(const DatabaseMeter&) = delete;

  // Goes on to a later snapshot, and keeps it while it needs it. The meters of a group share it.
  // It reads about `budget_bytes`. If changed keys are left then, the next call continues with them
  // and ignores its snapshot.
  absl::Status Advance(std::shared_ptr<const storage::Snapshot> snapshot, uint64_t budget_bytes);
  // Counts more keys, and reads about `budget_bytes` for that.
  absl::Status Count(uint64_t budget_bytes);
  // Reads about `budget_bytes` of a large collection, to replace its estimate.
  absl::Status Confirm(uint64_t budget_bytes);

  // False: it needs another Advance, and the following mean nothing.
  bool ready() const { return following_ && changed_.empty(); }
  bool counting() const { return !counted_all_; }
  // Whether a large collection counts too little until Confirm has read it.
  bool doubts() const { return large_.has_unread(); }
  uint64_t bytes() const;
  // Returns the database's record in the snapshot that `bytes` describes.
  const exec::DatabaseRecord& record() const { return record_; }
  // Returns a key that is larger than `bytes`, if the meter has met one.
  std::optional<std::string> KeyAbove(uint64_t bytes) const;

 private:
  absl::Status TakeChanges(std::shared_ptr<const storage::Snapshot> snapshot);
  absl::Status CompareChanges(uint64_t budget_bytes);
  bool IsCounted(std::string_view key) const;
  void NoteSize(std::string_view key, uint64_t size);

  const uint8_t database_;
  ChangedKeys& changes_;
  uint64_t first_index_;  // of a snapshot from which `changes_` is complete
  std::shared_ptr<const storage::Snapshot> snapshot_;  // null while it rests
  // These keys differ between `earlier_` and `snapshot_`, and are not compared yet.
  std::vector<std::string> changed_;
  std::shared_ptr<const storage::Snapshot> earlier_;
  bool following_ = false;  // `changes_` has all changes since the last snapshot
  exec::DatabaseRecord record_;
  // The heads below this record key are counted. nullopt: all are.
  std::optional<std::string> next_head_ = "";
  bool counted_all_ = false;  // and the large collections among them are confirmed
  int64_t counted_ = 0;
  int64_t inherited_ = 0;  // the record's size at the start, plus all changes
  std::map<std::string, uint64_t, std::less<>> largest_;
  LargeCollections large_{database_, UINT64_MAX};
};

struct SizeEstimate {
  uint64_t at_least = 0;  // without the collections that were only sampled
  uint64_t likely = 0;
};
// For a database without a meter. It counts keys until it has read `budget_bytes`. If keys are
// left, it reads up to as much again for a sample.
absl::StatusOr<SizeEstimate> EstimateDatabase(const storage::Reader& snapshot, uint8_t database,
                                              uint64_t budget_bytes = 64 << 20);

}  // namespace kdb::kv
