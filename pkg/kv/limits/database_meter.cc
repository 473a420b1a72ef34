#include "pkg/kv/limits/database_meter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/base/status.h"
#include "pkg/exec/limits/key_size.h"
#include "pkg/storage/system_record.h"

namespace kdb::kv {
namespace {

constexpr size_t kLargestKeysKept = 16;
constexpr uint64_t kLeastLargeKeyBytes = 4 << 10;
constexpr uint64_t kKeysOfSizeSample = 1024;

// Visits the keys from `first` on. Returns the key at which the budget ended, if it did.
absl::StatusOr<std::optional<std::string>> VisitSizes(
    const storage::Reader& snapshot, uint8_t database, std::string_view first,
    uint64_t budget_bytes, absl::FunctionRef<void(std::string_view key, uint64_t size)> visit) {
  exec::KeySizer sizer(snapshot, database);
  std::string begin, end;
  exec::HeadKey(sizer.partition(), first, &begin);
  exec::RecordEnd(sizer.partition(), exec::RecordKind::kHead, &end);
  const auto it = snapshot.NewScan(begin, end);
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    const std::string_view key = it->key().substr(exec::kKeyPrefixBytes);
    if (sizer.cost() >= budget_bytes) return std::optional<std::string>(key);
    KDB_ASSIGN_OR_RETURN(const uint64_t size, sizer.SizeOf(key, it->value()));
    visit(key, size);
  }
  KDB_RETURN_IF_ERROR(it->status());
  return std::optional<std::string>();
}

// The scan index is ordered by a hash, so its first keys are a fair sample. The largest is left
// out, because it may be the only one of its kind.
absl::StatusOr<uint64_t> UsualKeySize(const storage::Reader& snapshot, uint8_t database,
                                      uint64_t budget_bytes) {
  exec::KeySizer sizer(snapshot, database);
  std::string begin, end;
  exec::RecordPrefix(sizer.partition(), exec::RecordKind::kScan, &begin);
  exec::RecordEnd(sizer.partition(), exec::RecordKind::kScan, &end);
  uint64_t keys = 0, bytes = 0, largest = 0;
  const auto it = snapshot.NewScan(begin, end);
  for (it->SeekToFirst(); it->Valid() && keys < kKeysOfSizeSample && sizer.cost() < budget_bytes;
       it->Next(), ++keys) {
    KDB_ASSIGN_OR_RETURN(const uint64_t size,
                         sizer.SizeOf(it->key().substr(exec::kScanPrefixBytes)));
    bytes += size;
    largest = std::max(largest, size);
  }
  KDB_RETURN_IF_ERROR(it->status());
  return keys < 2 ? 0 : (bytes - largest) / (keys - 1);
}

}  // namespace

absl::Status DatabaseMeter::Advance(std::shared_ptr<const storage::Snapshot> snapshot,
                                    uint64_t budget_bytes) {
  if (changed_.empty()) KDB_RETURN_IF_ERROR(TakeChanges(std::move(snapshot)));
  if (!changed_.empty()) KDB_RETURN_IF_ERROR(CompareChanges(budget_bytes));
  if (!ready()) return absl::OkStatus();
  earlier_.reset();
  if (!counting() && changes_.Rest(database_)) snapshot_.reset();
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
  if (std::exchange(record_, record).flushed != record.flushed || !keys || !followed) {
    next_key_ = "";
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
    const auto known = largest_.find(key);
    KDB_ASSIGN_OR_RETURN(const uint64_t old_size,
                         known == largest_.end() ? before.SizeOf(key) : known->second);
    KDB_ASSIGN_OR_RETURN(const uint64_t size, after.SizeOf(key));
    const auto growth = static_cast<int64_t>(size - old_size);
    inherited_ += growth;
    if (!next_key_ || key < *next_key_) counted_ += growth;
    NoteSize(key, size);
  }
  return absl::OkStatus();
}

absl::Status DatabaseMeter::Count(uint64_t budget_bytes) {
  if (!ready() || !next_key_) return absl::OkStatus();
  const auto add = [this](std::string_view key, uint64_t size) {
    counted_ += static_cast<int64_t>(size);
    NoteSize(key, size);
  };
  KDB_ASSIGN_OR_RETURN(next_key_, VisitSizes(*snapshot_, database_, *next_key_, budget_bytes, add));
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
  uint64_t counted = 0;
  const auto add = [&counted](std::string_view /*key*/, uint64_t size) { counted += size; };
  KDB_ASSIGN_OR_RETURN(const auto left, VisitSizes(snapshot, database, "", budget_bytes, add));
  if (!left) return SizeEstimate{counted, counted};
  KDB_ASSIGN_OR_RETURN(const auto record, exec::DatabaseRecordOf(snapshot, database));
  KDB_ASSIGN_OR_RETURN(const uint64_t usual, UsualKeySize(snapshot, database, budget_bytes));
  return SizeEstimate{counted, std::max(counted, usual * record.keys)};
}

}  // namespace kdb::kv
