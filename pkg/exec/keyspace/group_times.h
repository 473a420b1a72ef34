// The log times of the groups in a cross-shard transaction. Each key expires by the time of its own
// group (pkg/kv/FORMAT.md, "Each group keeps its time").
#pragma once

#include <cstdint>
#include <optional>

#include "pkg/shard/slot.h"

namespace kdb::exec {

// All times are in the home's log time.
class GroupTimes {
 public:
  virtual ~GroupTimes() = default;

  // Returns the time that the slot's group has logged. It is never after Environment::now_ms.
  virtual int64_t TimeOf(shard::Slot slot) const = 0;
  // Returns how far the group of `to` may be ahead of the group of `from`, which is at least 0.
  // nullopt: one group has both slots.
  virtual std::optional<int64_t> MostLeadMs(shard::Slot from, shard::Slot to) const = 0;
};

}  // namespace kdb::exec
