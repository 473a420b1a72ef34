#include "pkg/testing/sim/page_audit.h"

#include <map>
#include <memory>
#include <string>

#include "pkg/base/status.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/keyspace/slot_audit.h"
#include "pkg/kv/system_records.h"

namespace kdb::sim {

absl::StatusOr<Leftovers> AuditPages(const storage::Reader& state) {
  struct Found {
    exec::SlotAudit audit;
    Leftovers left;
  };
  std::map<shard::Slot, Found> slots;
  const std::string lower = kv::RecordsOfSlot(0).lower;
  const std::string upper = kv::RecordsOfSlot(shard::kSlots - 1).upper;
  const std::unique_ptr<storage::Iterator> it = state.NewScan(lower, upper);
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    Found& found = slots[exec::SlotOfRecord(it->key())];
    found.audit.Add(it->key(), it->value());
    const exec::RecordKind kind = exec::KindOfRecord(it->key());
    if (kind == exec::RecordKind::kGarbage) ++found.left.garbage;
    if (kind == exec::RecordKind::kCopies) ++found.left.open_copies;
  }
  KDB_RETURN_IF_ERROR(it->status());

  Leftovers left;
  std::string bytes;
  for (const auto& [slot, found] : slots) {
    KDB_ASSIGN_OR_RETURN(const bool has_record, state.Get(kv::SlotKey(slot), &bytes));
    if (!has_record) continue;
    KDB_ASSIGN_OR_RETURN(const kv::SlotRecord record, kv::DecodeSlotRecord(bytes));
    if (!record.held()) continue;
    KDB_RETURN_IF_ERROR(found.audit.Check(slot, record.keys, record.expires));
    left.garbage += found.left.garbage;
    left.open_copies += found.left.open_copies;
  }
  return left;
}

}  // namespace kdb::sim
