// Decides what a group's leader does next about moves (design 5). These are pure functions of the
// catalog and the slot records, so a new leader goes on where the last one stopped.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "pkg/kv/moves/move_step.h"
#include "pkg/kv/ownership.h"
#include "pkg/kv/slots.h"
#include "pkg/shard/slot_table.h"
#include "proto/meta.pb.h"

namespace kdb::server {

// For each slot, the newest move whose target has acknowledged `own` to this leader.
using Acknowledged = std::array<uint64_t, shard::kSlots>;

struct MoveFacts {
  uint64_t gid = 0;
  const shard::SlotTable& table;  // may be old, or empty
  const kv::Ownership& ownership;
  const Acknowledged& acknowledged;
};

// The next entry that needs no other group: one that ends a cancelled move, serves slots that an
// abandoned attempt left frozen, or deletes data that is no longer needed. Slots in `attempted`
// belong to the attempt under way. Moved slots are purged when their whole move is over, or at once
// if `disk_short`, but never during a rescue.
std::optional<kv::MoveStep> NextStep(const MoveFacts& facts, const exec::SlotSet& attempted,
                                     bool disk_short);

// Slots that were handed over, and whose target may not know it. An abandoned one is not told.
struct HandedOver {
  uint64_t move = 0;
  uint64_t to = 0;
  std::vector<shard::Slot> slots;
};
std::optional<HandedOver> NextToAnnounce(const MoveFacts& facts);

// The next slots of `move` to send together: at most `max_slots`, and `max_keys` unless it is a
// single slot. Empty: none can be exported.
std::vector<shard::Slot> NextPortion(const MoveFacts& facts, const kv::AllCounts& counts,
                                     const catalog::Move& move, size_t max_slots,
                                     uint64_t max_keys);

// Builds the report on `move`, whose source is this group. Its progress has only `keys_left`.
metapb::MoveReport ReportOf(const MoveFacts& facts, const kv::AllCounts& counts,
                            const catalog::Move& move);

}  // namespace kdb::server
