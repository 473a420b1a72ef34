// Deletion of keys whose time has come, found by the expiry index.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/exec/budget.h"
#include "pkg/exec/keyspace/event_stream.h"
#include "pkg/exec/keyspace/expiry_index.h"
#include "pkg/exec/keyspace/field_expiry.h"
#include "pkg/exec/keyspace/keyspace.h"

namespace kdb::exec {
namespace {

constexpr size_t kBytesPerExpiryEvent = 128;  // belongs to the apply level

struct DueList {
  bool full() const { return keys.size() >= limit || key_bytes >= max_key_bytes; }

  size_t limit;
  size_t max_key_bytes;
  std::vector<DueKey> keys = {};
  std::vector<int64_t> times_ms = {};  // of those keys
  size_t key_bytes = 0;
};

// Adds the keys of a partition that are due until the list is full.
absl::Status DueKeys(const Environment& env, Partition partition, DueList* list) {
  const size_t bytes_left = list->max_key_bytes - std::min(list->max_key_bytes, list->key_bytes);
  const ExpiryIndex index{env.reader, partition, RecordKind::kExpiry, bytes_left};
  KDB_ASSIGN_OR_RETURN(DueRecords due,
                       index.DueAndFree(env.expiries->of(partition), HiddenUntil(env),
                                        list->limit - list->keys.size(), env.slots));
  for (DueRecord& record : due.records) {
    list->key_bytes += record.key.size();
    list->keys.push_back({std::move(record.key), partition.database});
    list->times_ms.push_back(record.ms);
  }
  env.expiries->Found(partition, due.next_ms);
  return absl::OkStatus();
}

absl::StatusOr<DueList> AllDueKeys(const Environment& env, size_t limit, shard::Slot* slot) {
  DueList list{.limit = limit, .max_key_bytes = MaxDueKeyBytes(env)};
  for (int visited = 0; visited < shard::kSlots && !list.full(); ++visited) {
    *slot %= shard::kSlots;
    for (const Partition partition : PartitionsOf(*slot)) {
      if (!env.slots.owned()[*slot]) env.expiries->Found(partition, kNoExpiry);
      if (env.expiries->of(partition) > HiddenUntil(env) || env.slots.lent()[*slot]) continue;
      KDB_RETURN_IF_ERROR(DueKeys(env, partition, &list));
    }
    if (!list.full()) *slot = (*slot + 1) % shard::kSlots;
  }
  return list;
}

// Whether a key of this database has to wait for a later step. The first key never does.
bool IsOverBudget(const Environment& env, uint8_t database, size_t budget_bytes) {
  if (env.level >= kWideWriteLevel && OpBytes(env) >= env.limits.expiry_step_bytes) return true;
  return env.streamed[database] && !env.events.empty() &&
         env.events.bytes() + env.events.size() * kBytesPerExpiryEvent >= budget_bytes;
}

// Returns false if a budget has left some keys to a later step.
absl::StatusOr<bool> DeleteDueKeys(Environment& env, const DueList& due, size_t budget_bytes) {
  Keyspace keyspace(env);
  Entry entry;
  bool complete = true;
  if (env.level >= kWideWriteLevel) BeginOp(env);
  for (size_t i = 0; i < due.keys.size(); ++i) {
    const auto& [key, database] = due.keys[i];
    if (IsOverBudget(env, database, budget_bytes)) {
      env.expiries->Lower(PartitionOf(key, database), due.times_ms[i]);
      complete = false;
      continue;
    }
    KDB_RETURN_IF_ERROR(keyspace.FindForWrite(key, database, &entry));
  }
  KDB_RETURN_IF_ERROR(keyspace.status());
  return complete;
}

}  // namespace

absl::StatusOr<size_t> DeleteExpired(Environment& env, size_t limit, size_t budget_bytes,
                                     shard::Slot* slot, OnDueKeys on_due) {
  shard::Slot field_slot = *slot;
  // Before the first change, which would make an iterator invalid.
  KDB_ASSIGN_OR_RETURN(const DueList due, AllDueKeys(env, limit, slot));
  on_due(due.keys);
  KDB_ASSIGN_OR_RETURN(const bool complete, DeleteDueKeys(env, due, budget_bytes));
  KDB_ASSIGN_OR_RETURN(const size_t fields, DeleteDueFields(env, limit, budget_bytes, &field_slot));
  if (!env.events.empty()) KDB_RETURN_IF_ERROR(AppendEvents(env).status());
  // Otherwise every step would begin at the same slot, and later slots could wait for ever.
  if (env.background && !due.full()) *slot = field_slot;
  const size_t deleted = due.keys.size() + fields;
  return complete && !due.full() ? deleted : std::max(deleted, limit);
}

}  // namespace kdb::exec
