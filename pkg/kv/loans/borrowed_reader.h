// The records that a run sees: the home's own, and those that lenders have sent.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "pkg/exec/executor.h"
#include "pkg/storage/engine.h"
#include "pkg/wire/import.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// It never reads another group's slot from the engine, where a move may have left records. A record
// that it lacks is a miss: a head then counts as absent, and any other gives exec::MissedRecord.
// Not thread-safe.
class BorrowedReader final : public storage::Reader {
 public:
  // After this much it fails every miss, which ends the run.
  static constexpr size_t kMaxMissedBytes = 1 << 20;
  static constexpr size_t kMaxRepeatedMisses = 20'000;

  // `home` has the slots in `held`, and the system records. It outlives the reader.
  BorrowedReader(const storage::Reader& home, const exec::SlotSet& held)
      : home_(home), held_(held) {}

  // The record is sound, and its bytes outlive the reader. A deletion means "absent".
  void Add(const wire::Change& record);
  // Later misses belong to the op at this place.
  void BeginOp(size_t place) { op_ = place; }

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override;
  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override;
  // No command of a run may ask for one: it is empty, and has an error.
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower,
                                                 std::string_view upper) const override;

  bool missed() const { return !misses_.empty(); }
  // Returns the misses, and guesses of what the next run would miss. They point into the reader.
  std::vector<wire::Miss> TakeMisses();
  // The home's slots that were read.
  const exec::SlotSet& touched() const { return touched_; }
  // The first error of the home's engine, or damage in one of its records.
  const absl::Status& home_status() const { return home_status_; }

 private:
  struct Missed {
    size_t op;
    std::string key;
  };

  bool IsHomes(std::string_view key) const;
  absl::StatusOr<bool> GetHomes(std::string_view key, std::string* value) const;
  absl::StatusOr<bool> Miss(std::string_view key) const;
  bool NoteMiss(size_t op, std::string_view key) const;
  void ReadAhead();
  void AddNeighbors(const Missed& missed, size_t count);

  const storage::Reader& home_;
  const exec::SlotSet held_;
  absl::flat_hash_map<std::string_view, std::optional<std::string_view>> borrowed_;
  size_t op_ = 0;

  mutable std::deque<Missed> misses_;  // a deque does not move them: the set points into it
  mutable absl::flat_hash_set<std::string_view> missed_keys_;
  mutable size_t missed_bytes_ = 0;
  mutable size_t repeated_misses_ = 0;
  mutable exec::SlotSet touched_;
  mutable absl::Status home_status_;
};

}  // namespace kdb::kv
