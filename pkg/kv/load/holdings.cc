#include "pkg/kv/load/holdings.h"

#include <algorithm>

#include "pkg/base/status.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/expired_count.h"
#include "pkg/shard/database.h"

namespace kdb::kv {

absl::StatusOr<Holdings> HoldingsOf(const ShardState& state) {
  Holdings holdings;
  KDB_ASSIGN_OR_RETURN(holdings.bytes, state.engine().ApproximateSizes());
  KDB_ASSIGN_OR_RETURN(const ShardState::View view, state.NewView());
  const SnapshotCounts counts(*view.snapshot, view.counts);
  holdings.owned = view.ownership->owned | view.ownership->frozen;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (!holdings.owned[slot]) continue;
    holdings.keys[slot] = counts.Keys(slot);
    const uint8_t database = shard::DatabaseIn(slot);
    if (database == 0 || holdings.keys[slot] == 0) continue;
    KDB_ASSIGN_OR_RETURN(const exec::DatabaseRecord record,
                         exec::DatabaseRecordOf(*view.snapshot, database));
    const size_t partition = storage::PartitionAt(slot, database);
    holdings.keys[partition] = record.keys;
    holdings.keys[slot] -= std::min(record.keys, holdings.keys[slot]);
    // A cache turns over faster than the engine finds its dead bytes.
    if (const exec::DatabaseLimit& limit = record.limit; limit.max_bytes != 0) {
      holdings.bytes[partition] =
          std::min(holdings.bytes[partition], limit.used_bytes + limit.unmeasured_bytes);
    }
  }
  KDB_RETURN_IF_ERROR(counts.status());
  KDB_ASSIGN_OR_RETURN(holdings.expired_keys, exec::ExpiredCount(*view.snapshot));
  return holdings;
}

}  // namespace kdb::kv
