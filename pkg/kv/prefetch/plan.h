// Cuts a batch into commands that read the same records, and that can run in any order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "pkg/redis/command.h"
#include "pkg/wire/batch.h"

namespace kdb::kv {

struct PlannedCommand {
  const redis::Command* command = nullptr;
  wire::CommandArgs args;  // these point into the batch
  uint8_t database = 0;
  int64_t not_after_ms = 0;  // as in wire::Op
};

// The records of more commands would push each other out of the block cache.
inline constexpr size_t kMaxPlannedCommands = 4096;

// Leaves out whatever is malformed: the batch's execution reports that.
std::vector<PlannedCommand> PlanPrefetch(std::string_view batch);

}  // namespace kdb::kv
