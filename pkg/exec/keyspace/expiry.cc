// Deletion of keys whose time has come, found by the expiry index.
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/exec/keyspace/expiry_index.h"
#include "pkg/exec/keyspace/field_expiry.h"
#include "pkg/exec/keyspace/keyspace.h"

namespace kdb::exec {
namespace {

// Adds the keys of a partition that are due until there are `limit`.
absl::Status DueKeys(const Environment& env, Partition partition, size_t limit,
                     std::vector<DueKey>* keys) {
  const ExpiryIndex index{env.reader, partition, RecordKind::kExpiry};
  KDB_ASSIGN_OR_RETURN(DueRecords due,
                       index.DueAndFree(env.expiries->of(partition), HiddenUntil(env),
                                        limit - keys->size(), env.locked));
  for (DueRecord& record : due.records)
    keys->push_back({std::move(record.key), partition.database});
  env.expiries->Found(partition, due.next_ms);
  return absl::OkStatus();
}

absl::StatusOr<std::vector<DueKey>> AllDueKeys(const Environment& env, size_t limit,
                                               shard::Slot* slot) {
  std::vector<DueKey> keys;
  for (int visited = 0; visited < shard::kSlots && keys.size() < limit; ++visited) {
    *slot %= shard::kSlots;
    for (const Partition partition : PartitionsOf(*slot)) {
      if (!env.owned[*slot]) env.expiries->Found(partition, kNoExpiry);
      if (env.expiries->of(partition) > HiddenUntil(env) || env.lent[*slot]) continue;
      KDB_RETURN_IF_ERROR(DueKeys(env, partition, limit, &keys));
    }
    if (keys.size() < limit) *slot = (*slot + 1) % shard::kSlots;
  }
  return keys;
}

}  // namespace

absl::StatusOr<size_t> DeleteExpired(Environment& env, size_t limit, size_t budget_bytes,
                                     shard::Slot* slot, OnDueKeys on_due) {
  shard::Slot field_slot = *slot;
  // Before the first change, which would make an iterator invalid.
  KDB_ASSIGN_OR_RETURN(const std::vector<DueKey> keys, AllDueKeys(env, limit, slot));
  on_due(keys);
  Keyspace keyspace(env);
  Entry entry;
  for (const auto& [key, database] : keys) {
    KDB_RETURN_IF_ERROR(keyspace.FindForWrite(key, database, &entry));
  }
  KDB_RETURN_IF_ERROR(keyspace.status());
  KDB_ASSIGN_OR_RETURN(const size_t fields, DeleteDueFields(env, limit, budget_bytes, &field_slot));
  // Otherwise every step would begin at the same slot, and later slots could wait for ever.
  if (env.background && keys.size() < limit) *slot = field_slot;
  return keys.size() + fields;
}

}  // namespace kdb::exec
