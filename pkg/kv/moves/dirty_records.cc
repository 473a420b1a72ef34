#include "pkg/kv/moves/dirty_records.h"

#include <algorithm>

#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/outbox.h"
#include "pkg/exec/scripting/function_store.h"
#include "pkg/exec/scripting/script_store.h"
#include "pkg/kv/system_records.h"

namespace kdb::kv {
namespace {

// A slot whose records replace whatever the target has.
DirtySlot Replaced(shard::Slot slot) {
  if (slot == shard::kSystemSlot) {
    return {.ranges = {exec::ScriptStore::TextKeys()}, .all = true, .keys = {}};
  }
  const KeyRange range = RecordsOfSlot(slot);
  return {.ranges = {{range.lower, range.upper}}, .all = true, .keys = {}};
}

}  // namespace

// Receives an overlay's changes as a batch would, while Note holds the lock.
class DirtyRecords::Noter final : public storage::WriteBatch {
 public:
  explicit Noter(DirtyRecords& owner) : owner_(owner) {}

  void Put(std::string_view key, std::string_view value) override ABSL_NO_THREAD_SAFETY_ANALYSIS {
    owner_.NoteKeyLocked(key, value.size());
  }
  void Delete(std::string_view key) override { Put(key, {}); }
  void DeleteRange(std::string_view begin,
                   std::string_view end) override ABSL_NO_THREAD_SAFETY_ANALYSIS {
    owner_.NoteRangeLocked(begin, end);
  }
  // It keeps no changes of its own.
  void Clear() override {}
  size_t bytes() const override { return 0; }
  size_t count() const override { return 0; }

 private:
  DirtyRecords& owner_;
};

void DirtyRecords::Start(std::span<const shard::Slot> slots, bool shared_sent) {
  MutexLock lock(mu_);
  slots_.reset();
  dirty_.erase(dirty_.begin(), dirty_.lower_bound(shard::kSystemSlot));
  for (shard::Slot slot : slots) {
    slots_.set(slot);
    dirty_[slot].all = true;  // `begin` has emptied it at the target
  }
  if (!shared_sent) dirty_[shard::kSystemSlot] = Replaced(shard::kSystemSlot);
  size_.all = true;
  following_ = true;
}

void DirtyRecords::Stop() {
  following_ = false;
  {
    MutexLock lock(mu_);
    slots_.reset();
  }
  Take();
}

void DirtyRecords::Note(const storage::Overlay& written) {
  if (!following_) return;
  MutexLock lock(mu_);
  if (slots_.none()) return;
  Noter noter(*this);
  written.AddTo(noter);
}

DirtySlots DirtyRecords::Take() {
  MutexLock lock(mu_);
  size_ = {};
  memory_ = 0;
  return std::exchange(dirty_, {});
}

DirtySize DirtyRecords::size() const {
  MutexLock lock(mu_);
  return size_;
}

void DirtyRecords::NoteKeyLocked(std::string_view key, size_t value_bytes) {
  const shard::Slot slot = exec::SlotOfRecord(key);
  const bool followed = slot < shard::kSlots
                            ? slots_[slot]
                            : key.starts_with(exec::ScriptStore::TextKeys().first) ||
                                  key == exec::EventsKey() || key == exec::LibrarySetKey() ||
                                  key == exec::HoldKey();
  if (!followed) return;
  DirtySlot& dirty = dirty_[slot];
  if (dirty.all) return;
  if (auto known = dirty.keys.find(key); known != dirty.keys.end()) {
    size_.bytes += value_bytes - std::exchange(known->second, value_bytes);
  } else if (FitsLocked(slot, key.size())) {
    dirty.keys.emplace(key, value_bytes);
    size_.bytes += value_bytes;
  }
}

// Records that are put into the range later are noted by their keys.
void DirtyRecords::NoteRangeLocked(std::string_view begin, std::string_view end) {
  auto note = [this](shard::Slot slot, std::string_view from, std::string_view to)
                  ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
                    if (from >= to) return;
                    DirtySlot& dirty = dirty_[slot];
                    std::pair<std::string, std::string> range(from, to);
                    if (dirty.all || dirty.ranges.contains(range)) return;
                    if (FitsLocked(slot, from.size() + to.size())) dirty.ranges.insert(range);
                  };
  for (uint32_t slot = exec::SlotOfRecord(begin); slot < shard::kSlots; ++slot) {
    const KeyRange range = RecordsOfSlot(static_cast<shard::Slot>(slot));
    if (range.lower >= end) return;
    if (!slots_[slot]) continue;
    note(static_cast<shard::Slot>(slot), std::max<std::string_view>(begin, range.lower),
         std::min<std::string_view>(end, range.upper));
  }
  const auto [first, last] = exec::ScriptStore::TextKeys();
  if (begin <= first && end >= last) note(shard::kSystemSlot, first, last);
}

bool DirtyRecords::FitsLocked(shard::Slot slot, size_t key_bytes) {
  constexpr size_t kNodeBytes = 96;
  memory_ += key_bytes + kNodeBytes;
  if (memory_ > max_bytes_) {
    dirty_[slot] = Replaced(slot);
    size_.all = true;
    return false;
  }
  ++size_.records;
  size_.bytes += key_bytes;
  return true;
}

}  // namespace kdb::kv
