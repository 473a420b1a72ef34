// Executes a command on a snapshot, and drops its reply and its changes. That brings the records
// that it needs into the engine's caches, so no command needs code that names them.
#pragma once

#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "pkg/kv/prefetch/plan.h"
#include "pkg/kv/shard_state.h"

namespace kdb::kv {

// Not thread-safe.
class DryRun {
 public:
  // A command stops after reading this much. The same limit holds for its writes and its reply.
  static constexpr size_t kMaxBytes = 256 << 10;

  // `state` outlives the object.
  explicit DryRun(const ShardState& state) : state_(state) {}

  // Skips a command on slots that the state does not own, and stops once `wanted` returns false.
  // Both are OK. Errors are the engine's; with `memory_only`, a cold record is OUT_OF_RANGE.
  absl::Status Run(const PlannedCommand& planned, bool memory_only,
                   absl::FunctionRef<bool()> wanted);

 private:
  const ShardState& state_;
  exec::ExpiryBounds expiries_;  // commands write to it, and nothing reads it
  std::vector<int> positions_;
};

}  // namespace kdb::kv
