// Finds the slots that a client's command names.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/routing/cross_slot_tally.h"
#include "pkg/routing/router_metrics.h"
#include "pkg/routing/shard_op.h"
#include "pkg/routing/slot_routes.h"

namespace kdb::routing {

// Not thread-safe. Its functions set the op's slots, and return the reply if there is one already.
class OpSlots {
 public:
  using ArgSpan = std::span<const std::string_view>;

  // The references outlive it. `max_key_bytes` limits a key that a command may create.
  OpSlots(const SlotRoutes& routes, RouterMetrics& metrics, size_t max_key_bytes)
      : routes_(routes), metrics_(metrics), max_key_bytes_(max_key_bytes) {}

  // A SCAN or a command for all groups gets no slots of database 0 here.
  std::string OfCommand(ShardOp& op, ArgSpan args);
  std::string OfTransaction(ShardOp& op);
  // Finds those, which depend on the owners. Some slot has an owner.
  std::string OfKeyless(ShardOp& op) const;

  // Counts the commands with several slots.
  CrossSlotTally& tally() { return tally_; }

 private:
  std::string Add(const redis::Command& command, ArgSpan args, uint8_t database, ShardOp& op);
  // Fills positions_.
  std::string FindKeys(const redis::Command& command, ArgSpan args);
  std::string OfCursor(ShardOp& op) const;
  // Two of the command's keys give examples.
  void CountCrossSlot(std::string_view name, bool atomic, std::string_view first_key,
                      std::string_view last_key);

  const SlotRoutes& routes_;
  RouterMetrics& metrics_;
  const size_t max_key_bytes_;
  std::vector<int> positions_;  // of the last command's keys
  CrossSlotTally tally_;
};

}  // namespace kdb::routing
