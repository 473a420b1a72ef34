// Notes which records of moving slots have changed since they were last sent. It keeps
// keys alone: a pass reads the newest values, so a hot key is sent once per pass.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/mutex.h"
#include "pkg/exec/executor.h"
#include "pkg/shard/slot.h"
#include "pkg/storage/overlay.h"

namespace kdb::kv {

// A pass sends a slot's deleted ranges first, and then its records.
struct DirtySlot {
  // All records of the slot, which replace whatever the target has.
  static DirtySlot Replaced(shard::Slot slot);

  std::set<std::pair<std::string, std::string>> ranges;
  bool all = false;                                 // every record; `keys` is empty then
  std::map<std::string, size_t, std::less<>> keys;  // with the size of each one's newest value
};
// Scripts and the shared records are under shard::kSystemSlot.
using DirtySlots = std::map<shard::Slot, DirtySlot>;

// These records belong to no slot, and go with each: the key events setting, the libraries, the
// hold on expiry and the time of scripts. A move never deletes one.
std::vector<std::string> SharedRecordKeys();
bool IsSharedRecord(std::string_view key);

// The memory of a noted key or range, beside its bytes.
inline constexpr size_t kDirtyNodeBytes = 96;

struct DirtySize {
  size_t records = 0;
  size_t bytes = 0;   // of their keys and values
  size_t memory = 0;  // that the notes take
  bool all = false;   // a whole slot is dirty, and its size is not known
};

// The changes up to one log entry, and the state after that entry.
struct DirtyCut {
  DirtySlots slots;
  std::unique_ptr<storage::Snapshot> snapshot;
};

// Thread-safe. Follows one set of slots at a time.
class DirtyRecords {
 public:
  // When the keys take more memory than `max_bytes`, slots become dirty as a whole instead.
  explicit DirtyRecords(size_t max_bytes) : max_bytes_(max_bytes) {}

  // Follows these slots from now on. They are dirty as a whole, and so are the shared records,
  // unless `shared_sent`: the target has got all of those that Take returned since the last Stop.
  void Start(std::span<const shard::Slot> slots, bool shared_sent = false);
  void Stop();
  // Call it before each write to the engine.
  void BeginWrite(const storage::Engine& engine);
  // Notes the changes of `written`. Call it after the engine has them: a reader that calls Take and
  // then takes a snapshot sees each change in that snapshot, or in the next Take.
  void Note(const storage::Overlay& written);

  DirtySlots Take();
  // As Take, with a snapshot that has exactly the changes taken so far. nullopt: the engine is
  // being written. A `retry` after that write succeeds even during the next write. Its snapshot may
  // be as old as the failed call.
  std::optional<DirtyCut> Cut(const storage::Engine& engine, bool retry);
  size_t max_bytes() const { return max_bytes_; }
  DirtySize size() const;
  // Sums up the memory and the values of all keys that were ever noted.
  uint64_t noted_weight() const;

 private:
  class Noter;
  DirtySlots TakeLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void NoteKeyLocked(std::string_view key, size_t value_bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void NoteRangeLocked(std::string_view begin, std::string_view end)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Accounts for a new key or range of `slot`. False: the whole slot is dirty instead.
  bool FitsLocked(shard::Slot slot, size_t key_bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const size_t max_bytes_;
  std::atomic<bool> following_ = false;  // spares writes the lock while nothing moves
  std::atomic<bool> writing_ = false;    // the engine may have changes that are not noted yet

  mutable Mutex mu_;
  exec::SlotSet slots_ ABSL_GUARDED_BY(mu_);
  DirtySlots dirty_ ABSL_GUARDED_BY(mu_);
  DirtySize size_ ABSL_GUARDED_BY(mu_);
  uint64_t noted_weight_ ABSL_GUARDED_BY(mu_) = 0;
  bool cut_wanted_ ABSL_GUARDED_BY(mu_) = false;
  std::unique_ptr<storage::Snapshot> before_write_ ABSL_GUARDED_BY(mu_);  // only if it is wanted
};

}  // namespace kdb::kv
