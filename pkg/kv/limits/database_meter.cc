#include "pkg/kv/limits/database_meter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/base/status.h"
#include "pkg/exec/limits/key_size.h"
#include "pkg/kv/slots.h"
#include "pkg/storage/system_record.h"

namespace kdb::kv {
namespace {

constexpr size_t kLargestKeysKept = 16;
constexpr uint64_t kLeastLargeKeyBytes = 4 << 10;
constexpr uint64_t kKeysOfSizeSample = 1024;
constexpr uint64_t kLargeCollectionsInLimit = 16;

std::vector<exec::Partition> PartitionsOfDatabase(uint8_t database) {
  if (database != 0) return {{shard::SlotOfDatabase(database), database}};
  std::vector<exec::Partition> partitions;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) partitions.emplace_back(slot);
  return partitions;
}

// Visits the heads from the record key `first` on. Returns the record key at which the budget
// ended, if it did.
absl::StatusOr<std::optional<std::string>> VisitSizes(
    const storage::Reader& snapshot, uint8_t database, std::string_view first,
    uint64_t budget_bytes,
    absl::FunctionRef<void(std::string_view key, const exec::KeySize& size)> visit) {
  exec::KeySizer sizer(snapshot, database);
  std::string begin, end;
  for (const exec::Partition partition : PartitionsOfDatabase(database)) {
    exec::RecordPrefix(partition, exec::RecordKind::kHead, &begin);
    exec::RecordEnd(partition, exec::RecordKind::kHead, &end);
    if (end <= first) continue;
    if (begin < first) begin = first;
    const auto it = snapshot.NewScan(begin, end);
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      if (sizer.cost() >= budget_bytes) return std::optional<std::string>(it->key());
      const std::string_view key = it->key().substr(exec::kKeyPrefixBytes);
      KDB_ASSIGN_OR_RETURN(const exec::KeySize size, sizer.SizeOf(key, it->value()));
      visit(key, size);
    }
    KDB_RETURN_IF_ERROR(it->status());
  }
  return std::optional<std::string>();
}

// The scan index is ordered by a hash, so its first keys are a fair sample. The largest is left
// out, because it may be the only one of its kind.
absl::StatusOr<uint64_t> UsualKeySize(const storage::Reader& snapshot, uint8_t database,
                                      uint64_t budget_bytes) {
  exec::KeySizer sizer(snapshot, database);
  std::string begin, end;
  uint64_t keys = 0, bytes = 0, largest = 0;
  const auto wants_more = [&] { return keys < kKeysOfSizeSample && sizer.cost() < budget_bytes; };
  for (const exec::Partition partition : PartitionsOfDatabase(database)) {
    if (!wants_more()) break;
    exec::RecordPrefix(partition, exec::RecordKind::kScan, &begin);
    exec::RecordEnd(partition, exec::RecordKind::kScan, &end);
    const auto it = snapshot.NewScan(begin, end);
    for (it->SeekToFirst(); it->Valid() && wants_more(); it->Next(), ++keys) {
      KDB_ASSIGN_OR_RETURN(const exec::KeySize size,
                           sizer.SizeOf(it->key().substr(exec::kScanPrefixBytes)));
      bytes += size.bytes;
      largest = std::max(largest, size.bytes);
    }
    KDB_RETURN_IF_ERROR(it->status());
  }
  return keys < 2 ? 0 : (bytes - largest) / (keys - 1);
}

}  // namespace

absl::Status DatabaseMeter::Advance(std::shared_ptr<const storage::Snapshot> snapshot,
                                    uint64_t budget_bytes) {
  if (changed_.empty()) KDB_RETURN_IF_ERROR(TakeChanges(std::move(snapshot)));
  if (!changed_.empty()) KDB_RETURN_IF_ERROR(CompareChanges(budget_bytes));
  if (!ready()) return absl::OkStatus();
  earlier_.reset();
  if (!counting() && !large_.has_work() && changes_.Rest(database_)) snapshot_.reset();
  return absl::OkStatus();
}

absl::Status DatabaseMeter::TakeChanges(std::shared_ptr<const storage::Snapshot> snapshot) {
  KDB_ASSIGN_OR_RETURN(const storage::SystemRecord system, storage::ReadSystemRecord(*snapshot));
  KDB_ASSIGN_OR_RETURN(const auto record, exec::DatabaseRecordOf(*snapshot, database_));
  auto earlier = std::exchange(snapshot_, nullptr);
  if (earlier == nullptr) earlier = changes_.Wake(database_);
  auto keys = changes_.Take(database_, system.applied_index);
  if (!keys) first_index_ = changes_.Follow(database_);
  const bool followed = std::exchange(following_, system.applied_index >= first_index_);
  if (!following_) return absl::OkStatus();
  snapshot_ = std::move(snapshot);
  const exec::DatabaseRecord old = std::exchange(record_, record);
  const uint64_t limit = record.limit.max_bytes;
  if (old.flushed != record.flushed || old.limit.max_bytes != limit || !keys || !followed) {
    next_head_ = "";
    counted_all_ = false;
    large_ = {database_, limit == 0 ? UINT64_MAX : limit / kLargeCollectionsInLimit};
    counted_ = 0;
    inherited_ = static_cast<int64_t>(record.limit.used_bytes);
    largest_.clear();
    return absl::OkStatus();
  }
  changed_ = *std::move(keys);
  earlier_ = earlier == nullptr ? snapshot_ : earlier;
  return absl::OkStatus();
}

absl::Status DatabaseMeter::CompareChanges(uint64_t budget_bytes) {
  exec::KeySizer before(*earlier_, database_), after(*snapshot_, database_);
  for (; !changed_.empty() && before.cost() + after.cost() < budget_bytes; changed_.pop_back()) {
    const std::string& key = changed_.back();
    std::optional<uint64_t> old_size = large_.Find(key);
    if (const auto known = largest_.find(key); known != largest_.end()) old_size = known->second;
    uint64_t doubted = 0;  // the record may include these bytes of the key
    if (!old_size) {
      KDB_ASSIGN_OR_RETURN(const exec::KeySize estimate, before.SizeOf(key));
      old_size = large_.Believe(estimate);
      doubted = estimate.bytes - *old_size;
    }
    KDB_ASSIGN_OR_RETURN(const exec::KeySize estimate, after.SizeOf(key));
    const uint64_t size = large_.Note(key, estimate);
    const auto growth = static_cast<int64_t>(size - *old_size);
    inherited_ += growth - static_cast<int64_t>(estimate.sampled ? 0 : doubted);
    if (IsCounted(key)) counted_ += growth;
    NoteSize(key, size);
  }
  return absl::OkStatus();
}

bool DatabaseMeter::IsCounted(std::string_view key) const {
  if (!next_head_) return true;
  std::string head;
  exec::HeadKey(exec::PartitionOf(key, database_), key, &head);
  return head < *next_head_;
}

absl::Status DatabaseMeter::Count(uint64_t budget_bytes) {
  if (!ready() || !next_head_) return absl::OkStatus();
  const auto add = [this](std::string_view key, const exec::KeySize& estimate) {
    const uint64_t size = large_.Note(key, estimate);
    counted_ += static_cast<int64_t>(size);
    NoteSize(key, size);
  };
  KDB_ASSIGN_OR_RETURN(next_head_,
                       VisitSizes(*snapshot_, database_, *next_head_, budget_bytes, add));
  counted_all_ = !next_head_ && !doubts();
  return absl::OkStatus();
}

// The record's size already includes a collection that this meter reads for the first time.
absl::Status DatabaseMeter::Confirm(uint64_t budget_bytes) {
  if (!ready()) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const auto correction, large_.Read(snapshot_, budget_bytes));
  if (correction) {
    const auto growth = static_cast<int64_t>(correction->bytes - correction->old_bytes);
    if (!correction->is_first) inherited_ += growth;
    if (IsCounted(correction->key)) counted_ += growth;
    NoteSize(correction->key, correction->bytes);
  }
  counted_all_ |= !next_head_ && !doubts();
  return absl::OkStatus();
}

uint64_t DatabaseMeter::bytes() const {
  return static_cast<uint64_t>(std::max<int64_t>({counted_, counting() ? inherited_ : 0, 0}));
}

void DatabaseMeter::NoteSize(std::string_view key, uint64_t size) {
  if (const auto known = largest_.find(key); known != largest_.end()) largest_.erase(known);
  if (size < kLeastLargeKeyBytes) return;
  largest_.emplace(key, size);
  if (largest_.size() <= kLargestKeysKept) return;
  largest_.erase(std::ranges::min_element(largest_, {}, [](const auto& k) { return k.second; }));
}

std::optional<std::string> DatabaseMeter::KeyAbove(uint64_t bytes) const {
  for (const auto& [key, size] : largest_) {
    if (size > bytes) return key;
  }
  return std::nullopt;
}

absl::StatusOr<SizeEstimate> EstimateDatabase(const storage::Reader& snapshot, uint8_t database,
                                              uint64_t budget_bytes) {
  SizeEstimate total;
  const auto add = [&total](std::string_view /*key*/, const exec::KeySize& size) {
    total.at_least += size.sampled ? 0 : size.bytes;
    total.likely += size.bytes;
  };
  KDB_ASSIGN_OR_RETURN(const auto left, VisitSizes(snapshot, database, "", budget_bytes, add));
  if (!left) return total;
  const SnapshotCounts counts(snapshot, nullptr);
  KDB_ASSIGN_OR_RETURN(const auto record, exec::CountedRecordOf(snapshot, counts, database));
  KDB_RETURN_IF_ERROR(counts.status());
  KDB_ASSIGN_OR_RETURN(const uint64_t usual, UsualKeySize(snapshot, database, budget_bytes));
  total.likely = std::max(total.likely, usual * record.keys);
  return total;
}

}  // namespace kdb::kv
