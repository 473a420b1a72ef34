// Counts the work and the memory of ops. Both decide results from kBudgetLevel on, so they
// are counted in steps and bytes, and never measured.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "pkg/exec/executor.h"
#include "pkg/redis/table/internal_commands.h"

namespace kdb::exec {

inline constexpr int64_t kBytesReadPerStep = 16;
inline constexpr int64_t kStepsPerKeyMatched = 60;
// A script's SCAN pays this much for each key that it visits.
inline constexpr int64_t kStepsPerKeyScanned = 100;

inline bool HasBudgets(const Environment& env) { return env.level >= kBudgetLevel; }

// Charges the op for a command's work. A script charges its commands itself.
inline void Spend(Environment& env, int64_t steps) {
  if (HasBudgets(env) && !env.in_script()) env.usage.steps += steps;
}

// The memory of what the batch has written and published.
inline size_t BatchBytes(const Environment& env) {
  return env.usage.published_bytes + (env.writer == nullptr ? 0 : env.writer->meter().memory());
}

// The op's part of that. It is 0 if the op has deleted more than it wrote.
inline size_t OpBytes(const Environment& env) {
  return std::max(BatchBytes(env), env.usage.bytes_before_op) - env.usage.bytes_before_op;
}

// An expiry step lists keys or hashes until their names have this many bytes.
inline size_t MaxDueKeyBytes(const Environment& env) {
  return env.level >= kWideWriteLevel ? env.limits.expiry_step_bytes / 4 : SIZE_MAX;
}

inline void BeginOp(Environment& env) {
  env.usage.steps = 0;
  if (env.limited.any()) env.usage.growth = {};
  env.usage.bytes_before_op = BatchBytes(env);
}

// A seed that is the same on every replica, and another one at each call.
inline uint64_t NextRandomSeed(Environment& env) {
  if (env.borrowing != nullptr) return env.borrowing->random_seed += 0x9e3779b97f4a7c15;
  const uint64_t draw = HasBudgets(env) ? env.usage.random_draws++ : 0;
  return (*env.rev * 0x9e3779b97f4a7c15 ^ static_cast<uint64_t>(env.now_ms)) + (draw << 44);
}

}  // namespace kdb::exec
