#include "pkg/kv/load/holdings.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "pkg/base/status.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/keyspace/expired_count.h"
#include "pkg/shard/database.h"

namespace kdb::kv {
namespace {

absl::StatusOr<uint64_t> KeysOfDatabase(const storage::Reader& reader, uint8_t database) {
  std::string key, bytes;
  exec::RecordPrefix({shard::SlotOfDatabase(database), database}, exec::RecordKind::kDatabase,
                     &key);
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(key, &bytes));
  exec::DatabaseRecord record;
  if (!found || exec::DecodeDatabase(bytes, &record)) return record.keys;
  return absl::DataLossError(fmt::format("the record of database {} is damaged", database));
}

}  // namespace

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
    KDB_ASSIGN_OR_RETURN(const uint64_t keys, KeysOfDatabase(*view.snapshot, database));
    holdings.keys[storage::PartitionAt(slot, database)] = keys;
    holdings.keys[slot] -= std::min(keys, holdings.keys[slot]);
  }
  KDB_RETURN_IF_ERROR(counts.status());
  KDB_ASSIGN_OR_RETURN(holdings.expired_keys, exec::ExpiredCount(*view.snapshot));
  return holdings;
}

}  // namespace kdb::kv
