// Counts or lists the keys of one slot of Redis Cluster. No index has them by that slot, so this
// walks the scan index of the shard slot that contains it.
#include <string>

#include "pkg/exec/call.h"
#include "pkg/redis/table/cluster_rows.h"

namespace kdb::exec {
namespace {

// As with DBSIZE, a key whose time has come counts until it is deleted.
absl::Status KdbSlotKeys(Call& call) {
  redis::Arguments args = call.ArgumentsFrom(2);
  KDB_ASSIGN_OR_RETURN(const uint64_t cluster_slot, args.Count());
  const bool lists = !args.done();
  uint64_t limit = UINT64_MAX;
  if (lists) {
    KDB_ASSIGN_OR_RETURN(limit, args.Count());
  }
  const shard::Slot slot = shard::SlotOf(call.args[1]);
  std::string prefix, end;
  RecordPrefix(slot, RecordKind::kScan, &prefix);
  end = prefix;
  ++end.back();
  uint64_t count = 0;
  const auto it = call.env.reader.NewIterator(prefix, end);
  for (it->Seek(prefix); it->Valid() && count < limit; it->Next()) {
    const std::string_view key = it->key().substr(kScanPrefixBytes);
    call.keys.work().Spend(kStepsPerSearch + static_cast<int64_t>(key.size()));
    if (shard::ClusterSlot(key) != cluster_slot) continue;
    ++count;
    if (lists) call.Element(key);
  }
  KDB_RETURN_IF_ERROR(it->status());
  if (!lists) return call.ReplyCount(count);
  call.reply.InsertArray(call.reply_begin, count);
  return absl::OkStatus();
}

constexpr ExecutorRow kClusterSlotRows[] = {{redis::kKdbSlotKeys.name, KdbSlotKeys}};

}  // namespace

std::span<const ExecutorRow> ClusterSlotExecutors() { return kClusterSlotRows; }

}  // namespace kdb::exec
