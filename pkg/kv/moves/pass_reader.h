// Reads one pass of a move: turns dirty slots into the changes of `put` ops.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/kv/moves/dirty_records.h"
#include "pkg/storage/engine.h"
#include "pkg/wire/import.h"

namespace kdb::kv {

class SlotScan;

// A change that the pass misses is dirty again, and CatchUp or the next pass brings it. Not
// thread-safe.
class PassReader {
 public:
  // `engine` outlives the reader.
  PassReader(const storage::Engine& engine, DirtySlots dirty);
  ~PassReader();

  bool done() const { return whole_.empty() && scan_ == nullptr && !HasChanges(); }
  // The next changes, encoded: at most about `max_bytes`, or one record. They may be empty. Errors
  // are the engine's, or ABORTED: the records of a slot do not match its counts.
  absl::StatusOr<std::string> Next(size_t max_bytes);

  // Takes the changes that `dirty` has noted. Those behind the cursor join the pass, and get at
  // most half of its bytes. The scan goes on in a new snapshot, where it meets the others. False:
  // no slot is being scanned, earlier changes are still unread, or the engine is being written.
  bool CatchUp(DirtyRecords& dirty);

  // Keys of the slots that were scanned so far.
  uint64_t keys() const;
  uint64_t scanned_bytes() const { return scanned_bytes_; }
  // The key at which the scan stands, until the next call. Empty: no slot is being scanned.
  std::string_view cursor() const;
  // The changed keys that are still to be read.
  const DirtySize& backlog() const { return backlog_; }
  // Those that were read, in the unit of DirtyRecords::noted_weight.
  uint64_t read_weight() const { return read_weight_; }

 private:
  bool HasChanges() const { return !changed_.ranges.empty() || !changed_.keys.empty(); }
  void Queue(DirtySlots dirty);
  void QueueChanges(DirtySlot changes);
  // These return false when the op is full.
  absl::StatusOr<bool> ReadNext();
  bool ReadRange();
  absl::StatusOr<bool> ReadKey();
  bool ReadAtCursor();
  bool Add(const wire::Change& change);
  void BeginScan();
  absl::Status EndScan();

  const storage::Engine& engine_;
  DirtySlots whole_;   // slots whose scan has not begun
  DirtySlot changed_;  // of all other slots together
  DirtySize backlog_;
  std::unique_ptr<SlotScan> scan_;
  std::unique_ptr<storage::Snapshot> snapshot_;  // for one call of Next, unless there is a scan
  int64_t owed_to_scan_ = 0;                     // in bytes
  bool cut_failed_ = false;                      // since the scan got its snapshot

  wire::ChangesBuilder changes_;
  size_t max_bytes_ = 0;
  std::string value_;
  uint64_t keys_ = 0;
  uint64_t scanned_bytes_ = 0;
  uint64_t read_weight_ = 0;
};

}  // namespace kdb::kv
