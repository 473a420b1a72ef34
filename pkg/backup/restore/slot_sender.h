// Sends the slots of one replayed group to their new groups, as the source of a slot migration
// does.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/backup/restore/fill.h"
#include "pkg/kv/moves/dirty_records.h"
#include "pkg/kv/slots.h"
#include "pkg/storage/system_record.h"

namespace kdb::backup {

// Returns each portion with its new group, ordered by group. `slots` are in ascending order.
std::vector<std::pair<uint64_t, std::vector<shard::Slot>>> CutIntoPortions(
    std::span<const shard::Slot> slots, const shard::SlotGroups& owners);

// Its ops are in the plan's attempt. Errors are those of the target, or DATA_LOSS for a damaged
// state. Not thread-safe.
class SlotSender {
 public:
  // Slots that one new group imports together, in ascending order.
  using Portion = std::span<const shard::Slot>;

  // All outlive the sender. `engine` has the state of the old group `from`, and does not change.
  SlotSender(const storage::Engine& engine, uint64_t from, const Progress& progress,
             ImportTarget& target, FillPlan& plan);

  // Call it first. The keys of `slots` are the total of the progress.
  absl::Status Load(std::span<const shard::Slot> slots);
  // Call it before Transfer, Copy or Finish, whenever their group changes.
  absl::Status ChooseClock();

  // Brings the portion to the group, which then owns it. The shared records are the scripts, and
  // those of kv::SharedRecordKeys. A retry raises the plan's attempt.
  absl::Status Transfer(uint64_t gid, Portion portion, bool with_shared);

  // A standby takes the same steps apart. Copy begins the import and sends all records; a retry
  // raises the plan's attempt.
  absl::Status Copy(uint64_t gid, Portion portion);
  // It may return before the group has the changes. The caller drains the target.
  absl::Status SendChanges(uint64_t gid, Portion portion, kv::DirtySlots changes);
  // Seals the portion, and has the group own it unless another attempt has begun.
  absl::Status Finish(uint64_t gid, Portion portion, bool with_shared);

 private:
  absl::Status KeepOutOfFuture(uint64_t gid);
  absl::Status Insist(uint64_t gid, absl::FunctionRef<absl::Status()> send);
  absl::Status BeginAndSend(uint64_t gid, Portion portion, bool with_shared);
  absl::Status Seal(uint64_t gid, Portion portion, bool with_shared);
  absl::Status Own(uint64_t gid, Portion portion, uint64_t attempt);
  absl::Status RenewHold(uint64_t gid, Portion portion);
  absl::Status DropLimitOfDatabase0(uint64_t gid, Portion portion);
  absl::Status SendChange(uint64_t gid, Portion portion, const wire::Change& change);
  wire::Import NewOp(wire::ImportKind kind, Portion portion) const;
  uint64_t KeysOf(Portion slots) const;

  const storage::Engine& engine_;
  const uint64_t from_;
  const Progress& progress_;
  ImportTarget& target_;
  FillPlan& plan_;
  const std::string activity_;
  storage::SystemRecord system_;
  wire::SourceClock clock_;  // for the group that is being filled
  kv::Slots slots_;
  uint64_t total_keys_ = 0;
  uint64_t sent_keys_ = 0;
};

}  // namespace kdb::backup
