#include "pkg/kv/moves/pass_reader.h"

#include "pkg/base/status.h"
#include "pkg/exec/outbox.h"
#include "pkg/exec/scripting/function_store.h"
#include "pkg/exec/scripting/script_store.h"
#include "pkg/kv/system_records.h"

namespace kdb::kv {

absl::StatusOr<std::string> PassReader::Next(size_t max_bytes) {
  max_bytes_ = max_bytes;
  while (!dirty_.empty()) {
    if (snapshot_ == nullptr) snapshot_ = engine_.NewSnapshot();
    KDB_ASSIGN_OR_RETURN(const bool whole, ReadSlot(dirty_.begin()->first, dirty_.begin()->second));
    if (!whole) break;
    snapshot_.reset();
    dirty_.erase(dirty_.begin());
  }
  return changes_.Finish();
}

absl::StatusOr<bool> PassReader::ReadSlot(shard::Slot slot, DirtySlot& dirty) {
  using Kind = wire::Change::Kind;
  for (; !dirty.ranges.empty(); dirty.ranges.erase(dirty.ranges.begin())) {
    const auto& [begin, end] = *dirty.ranges.begin();
    if (!Add({.kind = Kind::kDeleteRange, .key = begin, .value = end})) return false;
  }
  if (dirty.all) {
    KDB_ASSIGN_OR_RETURN(const bool whole, ReadAll(slot, dirty));
    if (!whole) return false;
  }
  std::string value;
  for (; !dirty.keys.empty(); dirty.keys.erase(dirty.keys.begin())) {
    const std::string& key = dirty.keys.begin()->first;
    KDB_ASSIGN_OR_RETURN(const bool found, snapshot_->Get(key, &value));
    // These are never deleted, so they were never set.
    if (!found &&
        (key == exec::EventsKey() || key == exec::LibrarySetKey() || key == exec::HoldKey())) {
      continue;
    }
    if (!Add(found ? wire::Change{.kind = Kind::kPut, .key = key, .value = value}
                   : wire::Change{.kind = Kind::kDelete, .key = key})) {
      return false;
    }
  }
  return true;
}

absl::StatusOr<bool> PassReader::ReadAll(shard::Slot slot, DirtySlot& dirty) {
  const bool shared = slot == shard::kSystemSlot;
  if (scan_ == nullptr) {
    const auto [first, end] = exec::ScriptStore::TextKeys();
    const KeyRange range = shared ? KeyRange{first, end} : RecordsOfSlot(slot);
    scan_ = snapshot_->NewScan(range.lower, range.upper);
    scan_->SeekToFirst();
  }
  for (; scan_->Valid(); scan_->Next()) {
    if (!Add({.key = scan_->key(), .value = scan_->value()})) return false;
    if (!shared) audit_.Add(scan_->key(), scan_->value());
  }
  KDB_RETURN_IF_ERROR(scan_->status());
  scan_.reset();
  dirty.all = false;
  if (shared) {
    dirty.keys.emplace(exec::EventsKey(), 0);
    dirty.keys.emplace(exec::LibrarySetKey(), 0);
    dirty.keys.emplace(exec::HoldKey(), 0);
  } else {
    KDB_RETURN_IF_ERROR(CheckCounts(slot));
  }
  return true;
}

bool PassReader::Add(const wire::Change& change) {
  const size_t bytes = changes_.bytes();
  if (bytes > 0 && bytes + change.key.size() + change.value.size() > max_bytes_) return false;
  changes_.Add(change);
  return true;
}

absl::Status PassReader::CheckCounts(shard::Slot slot) {
  std::string bytes;
  SlotRecord record;
  KDB_ASSIGN_OR_RETURN(const bool found, snapshot_->Get(SlotKey(slot), &bytes));
  if (found) {
    KDB_ASSIGN_OR_RETURN(record, DecodeSlotRecord(bytes));
  }
  const exec::SlotAudit audit = std::exchange(audit_, {});
  keys_ += audit.heads();
  const absl::Status checked = audit.Check(slot, record.keys, record.expires);
  return checked.ok() ? checked : absl::AbortedError(checked.message());
}

}  // namespace kdb::kv
