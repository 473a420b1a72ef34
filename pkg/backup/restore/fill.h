// Sends a point's slots to their new groups. It is a move without a source (design 5), so it serves
// any number of groups and replicas.
#pragma once

#include <bitset>
#include <cstdint>

#include "pkg/backup/restore/import_target.h"
#include "pkg/backup/restore/replay.h"
#include "pkg/shard/rebalance.h"

namespace kdb::backup {

struct FillPlan {
  shard::SlotGroups owners{};       // the new group of each slot
  std::bitset<shard::kSlots> done;  // the group owns it already
  // Above that of any earlier run on these groups. Each failed portion takes the next number.
  uint64_t attempt = 1;
};

// Fills the slots that are not done, and adds them to plan.done. Slots that no group ever had stay
// as they are. Where a group of the backup is damaged, it goes on with the others, and then fails.
absl::Status Fill(Repository& repository, const Point& point, const ReplayOptions& options,
                  ImportTarget& target, FillPlan& plan);

}  // namespace kdb::backup
