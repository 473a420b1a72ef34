#include "pkg/exec/keyspace/field_expiry.h"

#include <algorithm>
#include <string>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/budget.h"
#include "pkg/exec/keyspace/expired_count.h"
#include "pkg/exec/keyspace/expiry_index.h"
#include "pkg/exec/types/collection.h"

namespace kdb::exec {
namespace {

// A field counts as one more for this many steps. That bounds the bytes that one step reads.
constexpr int64_t kStepsPerExpiredField = 5'000;

absl::StatusOr<size_t> DeleteFieldsOf(Environment& env, Partition partition, const DueRecord& hash,
                                      size_t limit, size_t budget_bytes) {
  size_t used = 0;
  auto run = [&]() -> absl::Status {
    Keyspace keys(env);
    KDB_ASSIGN_OR_RETURN(
        used, keys.DeleteExpiredFields(hash.key, partition.database, limit, budget_bytes));
    return keys.status();
  };
  KDB_ASSIGN_OR_RETURN(const bool finished, RunStep(env, run));
  if (finished) return OpBytes(env) >= budget_bytes ? limit : used;
  // This happens only below kDigestLevel. The fields stay hidden, and a later step tries again.
  env.expiries->LowerFields(partition, hash.ms);
  return 1;
}

absl::StatusOr<size_t> DeleteFieldsIn(Environment& env, Partition partition, size_t limit,
                                      size_t budget_bytes) {
  const ExpiryIndex index{env.reader, partition, RecordKind::kFieldExpiry, MaxDueKeyBytes(env)};
  KDB_ASSIGN_OR_RETURN(const DueRecords due, index.DueAndFree(env.expiries->of_fields(partition),
                                                              HiddenUntil(env), limit, env.slots));
  env.expiries->FoundFields(partition, due.next_ms);
  size_t used = 0;
  for (const DueRecord& hash : due.records) {
    if (used == limit) {
      env.expiries->LowerFields(partition, hash.ms);
      break;
    }
    KDB_ASSIGN_OR_RETURN(const size_t more,
                         DeleteFieldsOf(env, partition, hash, limit - used, budget_bytes));
    used += more;
  }
  return used;
}

}  // namespace

absl::StatusOr<size_t> Keyspace::DeleteExpiredFields(std::string_view key, uint8_t database,
                                                     size_t limit, size_t budget_bytes) {
  Hash hash(work_);
  Collection& collection = hash;
  Entry& entry = collection.entry_;
  KDB_RETURN_IF_ERROR(FindForWrite(key, database, &entry));
  if (!entry.found_ || entry.head_.fields.count == 0) return 1;
  if (IsBeingCopied(env_, entry.head_)) {  // the fields stay hidden until a later step
    env_.expiries->LowerFields(entry.partition_, entry.head_.first_field_ms());
    return 1;
  }
  collection.tree_.Open(entry.partition_, entry.head_.payload);
  collection.time_map_ = entry.head_.time_map;
  collection.OpenFields(entry.head_.fields);
  const uint64_t due = hash.expired();
  size_t used = 0;
  for (size_t fields = 1; hash.expired() > 0 && used < limit; ++fields) {
    hash.RemoveFirstExpired();
    used = fields + static_cast<size_t>(work_.steps() / kStepsPerExpiredField);
    if (work_.held() >= budget_bytes) used = limit;
  }
  std::string payload;
  KDB_RETURN_IF_ERROR(collection.tree_.Save(&payload));
  Head head = entry.head_;
  head.rev = Rev();
  head.payload = payload;
  head.fields = collection.field_times();
  head.mark = {};
  WriteHead(entry, head);
  Tell(redis::kHashEvents, "hexpired", entry);
  KDB_RETURN_IF_ERROR(CountExpiredFields(env_, due - hash.expired()));
  return std::min(used, limit);
}

absl::Status LookForFieldExpiries(const storage::Reader& reader, shard::Slot slot,
                                  ExpiryBounds& bounds) {
  for (const Partition partition : PartitionsOf(slot)) {
    const ExpiryIndex index{reader, partition, RecordKind::kFieldExpiry};
    KDB_ASSIGN_OR_RETURN(const int64_t next_ms, index.Next(0));
    bounds.LowerFields(partition, next_ms);
  }
  return absl::OkStatus();
}

// The bounds differ between replicas, but a partition without due fields uses none of the limit.
absl::StatusOr<size_t> DeleteDueFields(Environment& env, size_t limit, size_t budget_bytes,
                                       shard::Slot* from) {
  if (!env.background) budget_bytes = SIZE_MAX;
  // The step's keys do not count, or many of them would starve the fields.
  if (env.background && !KDB_MUTANT(expiry_step_inherits_count)) BeginOp(env);
  size_t used = 0;
  for (int visited = 0; visited < shard::kSlots && used < limit; ++visited) {
    const auto slot = static_cast<shard::Slot>(*from % shard::kSlots);
    *from = static_cast<shard::Slot>((slot + 1) % shard::kSlots);
    for (const Partition partition : PartitionsOf(slot)) {
      if (!env.slots.owned()[slot]) env.expiries->FoundFields(partition, kNoExpiry);
      if (env.slots.lent()[slot]) continue;
      if (env.expiries->of_fields(partition) > HiddenUntil(env) || used == limit) continue;
      KDB_ASSIGN_OR_RETURN(const size_t more,
                           DeleteFieldsIn(env, partition, limit - used, budget_bytes));
      used += more;
    }
  }
  return used;
}

}  // namespace kdb::exec
