#include "pkg/kv/moves/slot_scan.h"

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/scripting/script_store.h"

namespace kdb::kv {
namespace {

KeyRange ScannedRange(shard::Slot slot) {
  if (slot != shard::kSystemSlot) return RecordsOfSlot(slot);
  const auto [first, end] = exec::ScriptStore::TextKeys();
  return {first, end};
}

uint8_t SectionOfRecord(std::string_view key) {
  static_assert(exec::kKeyPrefixBytes == sizeof(shard::Slot) + 1);
  return key.size() < exec::kKeyPrefixBytes ? 0 : static_cast<uint8_t>(key[sizeof(shard::Slot)]);
}

}  // namespace

SlotScan::SlotScan(shard::Slot slot, std::unique_ptr<storage::Snapshot> snapshot)
    : slot_(slot),
      range_(ScannedRange(slot)),
      snapshot_(std::move(snapshot)),
      cursor_(snapshot_->NewScan(range_.lower, range_.upper)) {
  cursor_->SeekToFirst();
}

void SlotScan::Advance() {
  const std::string_view key = cursor_->key();
  if (slot_ != shard::kSystemSlot) audits_[SectionOfRecord(key)].Add(key, cursor_->value());
  cursor_->Next();
}

bool SlotScan::CanFollow(const DirtySlot& changes) {
  return !changes.all && std::ranges::all_of(changes.ranges, [](const auto& range) {
    return std::max(range.first.size(), range.second.size()) <= exec::kKeyPrefixBytes;
  });
}

void SlotScan::SwitchTo(std::unique_ptr<storage::Snapshot> newer, DirtySlot& changes) {
  const std::string next(cursor_->key());
  cursor_ = newer->NewScan(range_.lower, range_.upper);
  cursor_->Seek(next);
  older_ = std::exchange(snapshot_, std::move(newer));
  changes.keys.erase(changes.keys.lower_bound(next), changes.keys.end());
  keys_to_follow_ = changes.keys.size();
  if (keys_to_follow_ == 0) older_.reset();
  flushed_.reset();
  for (const auto& [begin, end] : changes.ranges) {
    const size_t last = end == range_.upper ? kSections : SectionOfRecord(end);
    for (size_t section = SectionOfRecord(begin); section < last; ++section) {
      flushed_.set(section);
      audits_.erase(section);
    }
  }
}

absl::Status SlotScan::Follow(std::string_view key, std::optional<std::string_view> value) {
  const uint8_t section = SectionOfRecord(key);
  if (!flushed_[section]) {
    KDB_ASSIGN_OR_RETURN(const bool found, older_->Get(key, &older_value_));
    if (found) audits_[section].Remove(key, older_value_);
  }
  if (value) audits_[section].Add(key, *value);
  if (--keys_to_follow_ == 0) older_.reset();
  return absl::OkStatus();
}

absl::Status SlotScan::Check() const {
  KDB_RETURN_IF_ERROR(cursor_->status());
  if (slot_ == shard::kSystemSlot) return absl::OkStatus();
  std::string bytes;
  SlotRecord record;
  KDB_ASSIGN_OR_RETURN(const bool found, snapshot_->Get(SlotKey(slot_), &bytes));
  if (found) {
    KDB_ASSIGN_OR_RETURN(record, DecodeSlotRecord(bytes));
  }
  exec::SlotAudit all;
  for (const auto& [_, audit] : audits_) all.Merge(audit);
  const absl::Status checked = all.Check(slot_, record.keys, record.expires);
  return checked.ok() ? checked : absl::AbortedError(checked.message());
}

uint64_t SlotScan::heads() const {
  uint64_t heads = 0;
  for (const auto& [_, audit] : audits_) heads += audit.heads();
  return heads;
}

}  // namespace kdb::kv
