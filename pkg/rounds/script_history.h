// Remembers which scripts have needed keys of other groups that they did not declare.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "pkg/routing/cross_group.h"

namespace kdb::rounds {

// Not thread-safe. When it is full it forgets everything, which only costs time.
class ScriptHistory {
 public:
  // A script is trusted once this many calls have stayed in their slots, and none has left them.
  static constexpr uint32_t kCallsForTrust = 100;
  static constexpr size_t kMaxEntries = 4096;

  // Also sets the op's `script_id`.
  routing::ScriptPlan Plan(routing::ShardOp& op) const;
  void NoteStayed(const routing::ShardOp& op, bool in_its_slots);
  // The op has needed a slot of another group that it does not name.
  void NoteStrayed(const routing::ShardOp& op);

 private:
  static constexpr uint32_t kStrayed = UINT32_MAX;
  using Use = std::pair<uint64_t, shard::Slot>;

  static Use UseOf(const routing::ShardOp& op);
  void MakeRoom();

  absl::flat_hash_map<uint64_t, uint32_t> stays_;  // by script
  absl::flat_hash_set<Use> borrowing_;
};

}  // namespace kdb::rounds
