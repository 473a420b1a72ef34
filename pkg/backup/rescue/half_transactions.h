// Finds the transactions across groups that a live group has executed, and a rescue's sources lack.
// It reads the logs of the live groups, so it misses what they have cut.
#pragma once

#include <array>
#include <cstdint>

#include "pkg/backup/rescue/sources.h"

namespace kdb::backup {

// Says where a rescued slot comes from. `state` is null for other slots, and has settled its loans.
struct SlotOrigin {
  uint64_t gid = 0;
  const Sources::State* state = nullptr;
};
using SlotOrigins = std::array<SlotOrigin, shard::kSlots>;

// Adds them to `findings`. `live` is the mark of a group whose leader is at `address`.
absl::Status FindHalfTransactions(const RescueParts& parts, const std::string& cluster_id,
                                  const std::string& address, const backuppb::GroupMark& live,
                                  const SlotOrigins& origins, rescue::Findings& findings);

}  // namespace kdb::backup
