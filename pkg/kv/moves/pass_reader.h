// Reads one pass of a move: turns dirty slots into the changes of `put` ops.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/exec/keyspace/slot_audit.h"
#include "pkg/kv/moves/dirty_records.h"
#include "pkg/storage/engine.h"
#include "pkg/wire/import.h"

namespace kdb::kv {

// Each slot is read from a snapshot of its own, so that no snapshot pins memory for long. A change
// that falls between two of them is dirty again, and the next pass brings it. Not thread-safe.
class PassReader {
 public:
  // `engine` outlives the reader.
  PassReader(const storage::Engine& engine, DirtySlots dirty)
      : engine_(engine), dirty_(std::move(dirty)) {}

  bool done() const { return dirty_.empty(); }
  // The next changes, encoded: at most about `max_bytes`, or one record. They may be empty. Errors
  // are the engine's, or ABORTED: the records of a slot do not match its counts.
  absl::StatusOr<std::string> Next(size_t max_bytes);
  // Keys of the slots that were read as a whole so far.
  uint64_t keys() const { return keys_ + audit_.heads(); }

 private:
  // These return false when the op is full.
  absl::StatusOr<bool> ReadSlot(shard::Slot slot, DirtySlot& dirty);
  absl::StatusOr<bool> ReadAll(shard::Slot slot, DirtySlot& dirty);
  bool Add(const wire::Change& change);
  absl::Status CheckCounts(shard::Slot slot);

  const storage::Engine& engine_;
  DirtySlots dirty_;  // what is left
  wire::ChangesBuilder changes_;
  size_t max_bytes_ = 0;
  uint64_t keys_ = 0;

  // For the first slot of `dirty_`.
  std::unique_ptr<storage::Snapshot> snapshot_;
  std::unique_ptr<storage::Iterator> scan_;
  exec::SlotAudit audit_;
};

}  // namespace kdb::kv
