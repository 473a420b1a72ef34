#include "pkg/kv/moves/pass_reader.h"

#include <optional>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/kv/moves/slot_scan.h"

namespace kdb::kv {
namespace {

constexpr size_t kMostReservedBytes = 1 << 20;
constexpr size_t kChangeFrameBytes = 16;  // the kind and the lengths

}  // namespace

PassReader::PassReader(const storage::Engine& engine, DirtySlots dirty) : engine_(engine) {
  Queue(std::move(dirty));
}

PassReader::~PassReader() = default;

uint64_t PassReader::keys() const { return keys_ + (scan_ == nullptr ? 0 : scan_->heads()); }

std::string_view PassReader::cursor() const {
  return scan_ != nullptr && scan_->cursor().Valid() ? scan_->cursor().key() : std::string_view();
}

bool PassReader::CatchUp(DirtyRecords& dirty) {
  if (cursor().empty() || scan_->slot() == shard::kSystemSlot || HasChanges()) return false;
  std::optional<DirtyCut> cut = dirty.Cut(engine_, /*retry=*/cut_failed_);
  cut_failed_ = !cut;
  if (!cut) return false;
  DirtySlot& changes = cut->slots[scan_->slot()];
  if (SlotScan::CanFollow(changes)) {
    scan_->SwitchTo(std::move(cut->snapshot), changes);
  } else {
    changes = DirtySlot::Replaced(scan_->slot());
    scan_.reset();
  }
  Queue(std::move(cut->slots));
  return true;
}

void PassReader::Queue(DirtySlots dirty) {
  for (auto& [slot, changes] : DirtySlots(std::move(dirty))) {
    if (whole_.contains(slot)) continue;  // its scan will take a later snapshot
    if (changes.all) {
      whole_.emplace(slot, std::move(changes));
    } else {
      QueueChanges(std::move(changes));
    }
  }
}

void PassReader::QueueChanges(DirtySlot changes) {
  for (const auto& [key, value_bytes] : changes.keys) {
    ++backlog_.records;
    backlog_.bytes += key.size() + value_bytes;
    backlog_.memory += key.size() + kDirtyNodeBytes;
  }
  changed_.ranges.merge(changes.ranges);
  if (changed_.keys.size() < changes.keys.size()) changed_.keys.swap(changes.keys);
  changed_.keys.merge(changes.keys);
}

absl::StatusOr<std::string> PassReader::Next(size_t max_bytes) {
  max_bytes_ = max_bytes;
  if (scan_ != nullptr && max_bytes <= kMostReservedBytes) {
    changes_.Reserve(max_bytes + kChangeFrameBytes);
  }
  for (bool has_room = true; has_room && !done();) {
    KDB_ASSIGN_OR_RETURN(has_room, ReadNext());
  }
  snapshot_.reset();
  return changes_.Finish();
}

// A range goes first, and whole. A target that converts times derives index records from the heads,
// so it has records ahead of the cursor.
absl::StatusOr<bool> PassReader::ReadNext() {
  if (!changed_.ranges.empty()) return ReadRange();
  if (scan_ == nullptr && !whole_.empty()) {
    BeginScan();
    return true;
  }
  const bool scans = scan_ != nullptr && scan_->cursor().Valid();
  if (scans && (changed_.keys.empty() || owed_to_scan_ > 0)) return ReadAtCursor();
  if (!changed_.keys.empty()) return ReadKey();
  KDB_RETURN_IF_ERROR(EndScan());
  return true;
}

bool PassReader::ReadRange() {
  const auto& [begin, end] = *changed_.ranges.begin();
  if (!Add({.kind = wire::Change::Kind::kDeleteRange, .key = begin, .value = end})) return false;
  changed_.ranges.erase(changed_.ranges.begin());
  return true;
}

absl::StatusOr<bool> PassReader::ReadKey() {
  const auto& [key, noted_bytes] = *changed_.keys.begin();
  // A large value would otherwise be read twice.
  if (changes_.bytes() > 0 && changes_.bytes() + noted_bytes > max_bytes_) return false;
  if (scan_ == nullptr && snapshot_ == nullptr) snapshot_ = engine_.NewSnapshot();
  const storage::Snapshot& snapshot = scan_ == nullptr ? *snapshot_ : scan_->snapshot();
  KDB_ASSIGN_OR_RETURN(const bool found, snapshot.Get(key, &value_));
  const wire::Change change = found ? wire::Change{.key = key, .value = value_}
                                    : wire::Change{.kind = wire::Change::Kind::kDelete, .key = key};
  const bool behind_cursor = scan_ != nullptr && exec::SlotOfRecord(key) == scan_->slot();
  const bool skipped = (!found && IsSharedRecord(key)) ||
                       (behind_cursor && KDB_MUTANT(change_behind_cursor_dropped));
  if (!skipped && !Add(change)) return false;
  if (behind_cursor) {
    KDB_RETURN_IF_ERROR(scan_->Follow(key, found ? std::optional(change.value) : std::nullopt));
  }
  owed_to_scan_ += static_cast<int64_t>(key.size() + change.value.size());
  read_weight_ += kDirtyNodeBytes + key.size() + noted_bytes;
  --backlog_.records;
  backlog_.bytes -= key.size() + noted_bytes;
  backlog_.memory -= key.size() + kDirtyNodeBytes;
  changed_.keys.erase(changed_.keys.begin());
  return true;
}

bool PassReader::ReadAtCursor() {
  const wire::Change record{.key = scan_->cursor().key(), .value = scan_->cursor().value()};
  if (!Add(record)) return false;
  const size_t bytes = record.key.size() + record.value.size();
  scanned_bytes_ += bytes;
  if (owed_to_scan_ > 0) owed_to_scan_ -= static_cast<int64_t>(bytes);
  scan_->Advance();
  return true;
}

bool PassReader::Add(const wire::Change& change) {
  const size_t bytes = changes_.bytes();
  if (bytes > 0 && bytes + change.key.size() + change.value.size() > max_bytes_) return false;
  changes_.Add(change);
  return true;
}

void PassReader::BeginScan() {
  auto next = whole_.extract(whole_.begin());
  changed_.ranges.merge(next.mapped().ranges);
  scan_ = std::make_unique<SlotScan>(next.key(), engine_.NewSnapshot());
  owed_to_scan_ = 0;
  cut_failed_ = false;
}

absl::Status PassReader::EndScan() {
  const std::unique_ptr<SlotScan> scan = std::move(scan_);
  keys_ += scan->heads();
  if (scan->slot() == shard::kSystemSlot) {
    DirtySlot shared;
    for (const std::string& key : SharedRecordKeys()) shared.keys.emplace(key, 0);
    QueueChanges(std::move(shared));
  }
  return scan->Check();
}

}  // namespace kdb::kv
