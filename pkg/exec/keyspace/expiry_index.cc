#include "pkg/exec/keyspace/expiry_index.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::exec {
namespace {

constexpr size_t kMostTombstones = 100;  // in the search for the next expiry

std::string KeyAt(const ExpiryIndex& index, int64_t ms) {
  std::string key;
  (index.kind == RecordKind::kExpiry ? ExpiryKey : FieldExpiryKey)(index.partition, ms, {}, &key);
  return key;
}

bool IsLockedKey(const ExpiryIndex& index, std::string_view key) {
  const Partition partition = index.partition;
  return index.locks != nullptr &&
         index.locks->ToKey(key, partition.database, partition.slot) == Access::kLocked;
}

bool IsFullList(const ExpiryIndex& index, const DueRecords& due, size_t limit) {
  return due.records.size() >= limit || due.key_bytes >= index.max_key_bytes;
}

absl::StatusOr<DueRecords> ReadDue(const ExpiryIndex& index, storage::Iterator& it,
                                   int64_t until_ms, size_t limit) {
  DueRecords due;
  for (it.SeekToFirst(); it.Valid() && !IsFullList(index, due, limit); it.Next()) {
    const int64_t ms = TimeOfExpiryKey(it.key());
    if (ms > until_ms) break;
    due.records.push_back({ms, std::string(it.key().substr(kExpiryPrefixBytes))});
    const std::string& key = due.records.back().key;
    if (!IsLockedKey(index, key)) due.key_bytes += key.size();
  }
  KDB_RETURN_IF_ERROR(it.status());
  if (const auto next = it.Valid() ? it.key() : it.gave_up_at()) {
    due.next_ms = TimeOfExpiryKey(*next);
  }
  return due;
}

// May give up early. `next_ms` then tells how far the search came.
absl::StatusOr<DueRecords> TryDue(const ExpiryIndex& index, int64_t from_ms, int64_t until_ms,
                                  size_t limit) {
  std::string end;
  RecordEnd(index.partition, index.kind, &end);
  const auto it = index.reader.NewIterator(KeyAt(index, from_ms), end);
  it->LimitSkips(kMostTombstones);
  return ReadDue(index, *it, until_ms, limit);
}

}  // namespace

absl::StatusOr<DueRecords> ExpiryIndex::Due(int64_t from_ms, int64_t until_ms, size_t limit) const {
  KDB_ASSIGN_OR_RETURN(DueRecords due, TryDue(*this, from_ms, until_ms, limit));
  if (due.next_ms > until_ms || due.next_ms == kNoExpiry || IsFullList(*this, due, limit)) {
    return due;
  }
  // Tombstones lie among the due records, and have to be passed once.
  const int64_t end_ms = std::min(until_ms, kNoExpiry - 1) + 1;
  const auto it = reader.NewIterator(KeyAt(*this, from_ms), KeyAt(*this, end_ms));
  KDB_ASSIGN_OR_RETURN(due, ReadDue(*this, *it, until_ms, limit));
  if (!it->Valid()) {
    KDB_ASSIGN_OR_RETURN(due.next_ms, Next(end_ms));
  }
  return due;
}

// Locked keys do not use up the limit, or a stuck transaction would stop the expiry of other keys.
absl::StatusOr<DueRecords> ExpiryIndex::DueAndFree(int64_t from_ms, int64_t until_ms, size_t limit,
                                                   const SlotAccess& slots) const {
  const size_t locked = slots.CountKeyLocks(partition.slot, partition.database);
  if (locked == 0) return Due(from_ms, until_ms, limit);
  const ExpiryIndex index{reader, partition, kind, max_key_bytes, &slots};
  KDB_ASSIGN_OR_RETURN(DueRecords due, index.Due(from_ms, until_ms, limit + locked));
  for (DueRecord& record : std::exchange(due.records, {})) {
    if (due.records.size() < limit && !IsLockedKey(index, record.key)) {
      due.records.push_back(std::move(record));
    } else {
      due.next_ms = std::min(due.next_ms, record.ms);
    }
  }
  return due;
}

absl::StatusOr<int64_t> ExpiryIndex::Next(int64_t from_ms) const {
  KDB_ASSIGN_OR_RETURN(const DueRecords none, TryDue(*this, from_ms, from_ms, /*limit=*/0));
  return none.next_ms;
}

}  // namespace kdb::exec
