// Scans the records of one slot, and audits them. The scan can switch to a newer snapshot: the
// audit then follows the changes behind the cursor, so it still describes the slot at one moment.
#pragma once

#include <bitset>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "pkg/exec/keyspace/slot_audit.h"
#include "pkg/kv/moves/dirty_records.h"
#include "pkg/kv/system_records.h"
#include "pkg/storage/engine.h"

namespace kdb::kv {

// For shard::kSystemSlot it scans the scripts, without an audit. Not thread-safe.
class SlotScan {
 public:
  SlotScan(shard::Slot slot, std::unique_ptr<storage::Snapshot> snapshot);

  shard::Slot slot() const { return slot_; }
  const storage::Snapshot& snapshot() const { return *snapshot_; }
  // The next record. It is not valid at the end, or after an error.
  const storage::Iterator& cursor() const { return *cursor_; }
  void Advance();

  // Whether the audit can follow these changes of the slot. If not, the slot must start again.
  static bool CanFollow(const DirtySlot& changes);
  // Goes on from the valid cursor in `newer`. `changes` must have all differences between both
  // snapshots. It keeps only the keys behind the cursor, and each of those needs a call of Follow.
  void SwitchTo(std::unique_ptr<storage::Snapshot> newer, DirtySlot& changes);
  // `value` is the record in the newer snapshot. Errors are the engine's.
  absl::Status Follow(std::string_view key, std::optional<std::string_view> value);

  // At the end, once all keys are followed. Errors are the engine's, or ABORTED: the records do not
  // match the slot's counts.
  absl::Status Check() const;
  uint64_t heads() const;

 private:
  // A section has the records of one kind in one database. Flushes delete whole sections.
  static constexpr size_t kSections = 256;

  const shard::Slot slot_;
  const KeyRange range_;
  std::unique_ptr<storage::Snapshot> snapshot_;
  std::unique_ptr<storage::Iterator> cursor_;
  std::map<size_t, exec::SlotAudit> audits_;  // by section

  // Since the last switch.
  std::unique_ptr<storage::Snapshot> older_;  // null once all keys are followed
  size_t keys_to_follow_ = 0;
  std::bitset<kSections> flushed_;
  std::string older_value_;
};

}  // namespace kdb::kv
