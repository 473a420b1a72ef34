// Brings all groups of a point back, one after the other, with whole transactions.
#pragma once

#include <cstdint>
#include <span>

#include "absl/functional/function_ref.h"
#include "pkg/backup/restore/replay.h"
#include "pkg/exec/executor.h"

namespace kdb::backup {

struct PointReplayOptions {
  exec::SlotSet skipped = {};  // a group is replayed only for other slots, or for its decisions
  // After a damaged group, it goes on with the others and then fails with DATA_LOSS. It leaves out
  // the slots in which that group has a lock.
  bool go_on_after_damage = false;
};

// `slots` are those that the group supplies and that are not left out. They are never empty.
using UseGroup = absl::FunctionRef<absl::Status(const GroupPoint& group, const ReplayedGroup& state,
                                                std::span<const shard::Slot> slots)>;

// A group with locked keys or slots at the mark gets the changes that their home had committed by
// then. Groups that are each other's home cost extra replays, but `use` gets each group only once.
// Errors are those of ReplayedGroup::Replay and of `use`.
absl::Status ReplayPoint(Repository& repository, const Point& point, const ReplayOptions& options,
                         UseGroup use, const PointReplayOptions& part = {});

}  // namespace kdb::backup
