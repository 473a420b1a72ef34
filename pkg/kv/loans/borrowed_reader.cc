#include "pkg/kv/loans/borrowed_reader.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/page.h"
#include "pkg/kv/loans/records.h"

namespace kdb::kv {
namespace {

// The keys of a value's pages or chunks share this much: the partition, the kind, the generation.
constexpr size_t kValuePrefixBytes = exec::kKeyPrefixBytes + sizeof(uint64_t);
constexpr size_t kEdgeLeaves = 2;
constexpr size_t kLeastChunksAhead = 8;
constexpr size_t kMostRecordsAhead = 16'384;

bool IsPage(std::string_view key) { return exec::KindOfRecord(key) == exec::RecordKind::kPage; }

}  // namespace

void BorrowedReader::Add(const wire::Change& record) {
  const bool present = record.kind == wire::Change::Kind::kPut;
  borrowed_[record.key] = present ? std::optional(record.value) : std::nullopt;
}

bool BorrowedReader::IsHomes(std::string_view key) const {
  const shard::Slot slot = exec::SlotOfRecord(key);
  if (slot >= shard::kSlots) return true;
  if (held_[slot]) touched_.set(slot);
  return held_[slot];
}

absl::StatusOr<bool> BorrowedReader::Get(std::string_view key, std::string* value) const {
  if (IsHomes(key)) return GetHomes(key, value);
  if (KDB_MUTANT(reads_leftovers) && !borrowed_.contains(key)) return home_.Get(key, value);
  KDB_ASSIGN_OR_RETURN(const std::optional<std::string_view> bytes, GetBorrowed(key));
  if (bytes) *value = *bytes;
  return bytes.has_value();
}

absl::StatusOr<std::optional<std::string_view>> BorrowedReader::GetBorrowed(
    std::string_view key) const {
  if (const auto record = borrowed_.find(key); record != borrowed_.end()) return record->second;
  const auto stub = stubs_.find(key);
  if (stub != stubs_.end() && allows_stubs_) return std::optional(stub->second);
  if (stub == stubs_.end() && IsListed(key)) return std::nullopt;
  if (only_keys_ && exec::KindOfRecord(key) == exec::RecordKind::kGarbage) return std::nullopt;
  KDB_RETURN_IF_ERROR(Miss(key));
  if (exec::KindOfRecord(key) == exec::RecordKind::kHead) return std::nullopt;
  return exec::MissedRecord();
}

absl::StatusOr<std::optional<char>> BorrowedReader::FirstByte(std::string_view key) const {
  if (!IsHomes(key)) return Reader::FirstByte(key);
  absl::StatusOr<std::optional<char>> first = home_.FirstByte(key);
  home_status_.Update(first.status());
  return first;
}

// A command cannot tell whose record is damaged. The home's own damage must stop this replica,
// while a lender's must only fail the op.
absl::StatusOr<bool> BorrowedReader::GetHomes(std::string_view key, std::string* value) const {
  absl::StatusOr<bool> found = home_.Get(key, value);
  if (found.ok() && IsRecordKey(key)) {
    const bool damaged =
        *found ? !IsSound({.key = key, .value = *value}) : IsPartOfValue(key) && !missed();
    if (damaged) {
      found = DamageError(
          fmt::format("a record of slot {} is missing or damaged", exec::SlotOfRecord(key)));
    }
  }
  home_status_.Update(found.status());
  return found;
}

// A script may loop on the made-up reply, so repeats count, too.
absl::Status BorrowedReader::Miss(std::string_view key, Scope scope) const {
  if (missed_bytes_ > kMaxMissedBytes || repeated_misses_ > kMaxRepeatedMisses) {
    return absl::ResourceExhaustedError("the run has missed enough");
  }
  if (!NoteMiss(op_, key, scope)) ++repeated_misses_;
  return absl::OkStatus();
}

bool BorrowedReader::NoteMiss(size_t op, std::string_view key, Scope scope) const {
  constexpr size_t kExtraBytesOfPrefix = 16;  // it costs the lender a seek
  auto& noted = missed_keys_[static_cast<size_t>(scope)];
  if (noted.contains(key)) return false;
  noted.insert(misses_.emplace_back(Missed{op, std::string(key), scope}).key);
  missed_bytes_ += key.size() + (scope == Scope::kRecord ? 0 : kExtraBytesOfPrefix);
  return true;
}

std::vector<wire::Miss> BorrowedReader::TakeMisses() {
  ReadAhead();
  std::vector<wire::Miss> misses;
  misses.reserve(misses_.size());
  for (const auto& [op, key, scope] : misses_) {
    const exec::Partition partition = PartitionOfRecord(key);
    wire::Want want{partition.slot, partition.database, wire::WantKind::kRecord, key};
    if (walks() && exec::KindOfRecord(key) == exec::RecordKind::kHead) {
      want.kind = scope == Scope::kRecord   ? wire::WantKind::kKey
                  : scope == Scope::kPrefix ? wire::WantKind::kNames
                                            : wire::WantKind::kMatches;
      want.key.remove_prefix(exec::kKeyPrefixBytes);
    }
    misses.push_back({op, want});
  }
  return misses;
}

// A stub shows that its key is locked, so the lender can send the whole head.
std::vector<uint64_t> BorrowedReader::OpsThatNeedSlots() const {
  std::vector<uint64_t> ops;
  for (const auto& [op, key, scope] : misses_) {
    const bool is_locked = scope == Scope::kRecord && (IsPartOfValue(key) || stubs_.contains(key));
    if (!is_locked && (ops.empty() || ops.back() != op)) ops.push_back(op);
  }
  return ops;
}

// A command stops at its first miss, so one that reads a whole value would need a run for each
// leaf. Each miss therefore doubles the leaves or chunks of its value. A descent gets none extra.
void BorrowedReader::ReadAhead() {
  absl::flat_hash_map<std::string_view, size_t> known;  // by value
  auto value_of = [](std::string_view key) { return key.substr(0, kValuePrefixBytes); };
  for (const Missed& missed : misses_) {
    if (IsPartOfValue(missed.key)) known.emplace(value_of(missed.key), 0);
  }
  if (known.empty()) return;
  for (const auto& [key, bytes] : borrowed_) {
    const auto value = known.find(value_of(key));
    const bool is_inner = IsPage(key) && bytes && exec::PageReader(*bytes).height() > 0;
    if (value != known.end() && !is_inner) ++value->second;
  }
  // AddNeighbors appends misses, but only for values that are done.
  for (size_t i = 0; !known.empty(); ++i) {
    const Missed& missed = misses_[i];
    const auto value = known.find(value_of(missed.key));
    if (value == known.end()) continue;
    const size_t count = IsPage(missed.key) ? std::max(value->second, kEdgeLeaves) - kEdgeLeaves
                                            : std::max(value->second, kLeastChunksAhead);
    known.erase(value);
    AddNeighbors(missed, std::min(count, kMostRecordsAhead));
  }
}

// Takes the nearest numbers on both sides, because a list grows at either end.
void BorrowedReader::AddNeighbors(const Missed& missed, size_t count) {
  const bool is_page = IsPage(missed.key);
  const char* suffix = missed.key.data() + kValuePrefixBytes;
  const uint64_t center = is_page ? LoadBig<uint64_t>(suffix) : LoadBig<uint32_t>(suffix);
  std::string key = missed.key;
  auto add = [&](uint64_t number) {
    key.resize(kValuePrefixBytes);
    is_page ? AppendBig(key, number) : AppendBig(key, static_cast<uint32_t>(number));
    if (count > 0 && !borrowed_.contains(key) && NoteMiss(missed.op, key)) --count;
  };
  for (uint64_t distance = 1; count > 0 && missed_bytes_ <= 2 * kMaxMissedBytes; ++distance) {
    add(center + distance);
    if (distance <= center) add(center - distance);
  }
}

}  // namespace kdb::kv
