#include "pkg/testing/sim/standby/same_state.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/scripting/script_store.h"
#include "pkg/exec/scripting/script_time.h"
#include "pkg/kv/moves/dirty_records.h"
#include "pkg/kv/system_records.h"

namespace kdb::sim {
namespace {

// The replayer imports a slot again once its calendar is 3.5 s off.
constexpr int64_t kConvertedExpiryToleranceMs = 3600;

struct ComparedRecord {
  std::string value;
  int64_t converted_expiry_ms = 0;
};
using ComparedRecords = std::map<std::string, ComparedRecord>;

// Keeps which times the head has, but not their values.
absl::StatusOr<ComparedRecord> HeadWithoutTimes(std::string_view value) {
  exec::Head head;
  if (!exec::DecodeHead(value, &head)) return absl::DataLossError("a head is damaged");
  ComparedRecord record{.value = {}, .converted_expiry_ms = head.expire_ms.value_or(0)};
  if (head.expire_ms) head.expire_ms = 1;
  head.mark.until_ms = 0;
  head.time_map = {};
  exec::EncodeHead(head, &record.value);
  return record;
}

absl::StatusOr<ComparedRecords> RecordsToCompare(const RestoredCluster& cluster, shard::Slot slot,
                                                 bool converted) {
  using Kind = exec::RecordKind;
  ComparedRecords records;
  const kv::KeyRange range = kv::RecordsOfSlot(slot);
  const auto it = cluster.engine(cluster.owners()[slot]).NewScan(range.lower, range.upper);
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    const Kind kind = exec::KindOfRecord(it->key());
    if (converted && (kind == Kind::kExpiry || kind == Kind::kFieldExpiry)) continue;
    ComparedRecord& record = records[std::string(it->key())];
    if (converted && kind == Kind::kHead) {
      KDB_ASSIGN_OR_RETURN(record, HeadWithoutTimes(it->value()));
    } else if (!converted || kind != Kind::kCopies) {
      record.value = it->value();
    }
  }
  KDB_RETURN_IF_ERROR(it->status());
  return records;
}

absl::Status CheckSameRecords(const ComparedRecords& promoted, const ComparedRecords& restored) {
  auto differs = [](const char* how, const std::string& key) {
    return absl::DataLossError(
        fmt::format("the standby {} the record {}", how, absl::CHexEscape(key)));
  };
  for (const auto& [key, record] : promoted) {
    if (!restored.contains(key)) return differs("has kept", key);
  }
  for (const auto& [key, wanted] : restored) {
    const auto found = promoted.find(key);
    if (found == promoted.end()) return differs("lacks", key);
    if (found->second.value != wanted.value) return differs("has another value in", key);
    const int64_t apart_ms = found->second.converted_expiry_ms - wanted.converted_expiry_ms;
    if (std::abs(apart_ms) > kConvertedExpiryToleranceMs) return differs("has another TTL in", key);
  }
  return absl::OkStatus();
}

// Returns the scripts, functions and settings. A script's key is the digest of its text; its value
// also has its age, which depends on the order of imports. So does the time of scripts, because
// these groups have no clock, and refuse that time until they own a slot.
absl::StatusOr<ComparedRecords> SharedRecordsOf(const storage::Engine& engine) {
  const auto [first_text, texts_end] = exec::ScriptStore::TextKeys();
  std::vector<kv::KeyRange> ranges = {{first_text, texts_end}};
  for (const std::string& key : kv::SharedRecordKeys()) {
    if (key != exec::ScriptTimeKey()) ranges.push_back({key, key + '\0'});
  }
  ComparedRecords records;
  for (const kv::KeyRange& range : ranges) {
    const auto it = engine.NewScan(range.lower, range.upper);
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      const bool is_script = exec::ScriptStore::IsText(it->key(), it->value());
      records[std::string(it->key())].value = is_script ? std::string_view() : it->value();
    }
    KDB_RETURN_IF_ERROR(it->status());
  }
  return records;
}

absl::Status CheckSameGroup(const RestoredCluster& promoted, const RestoredCluster& restored,
                            uint64_t gid) {
  KDB_ASSIGN_OR_RETURN(const auto slots, promoted.state(gid).ReadSlots());
  KDB_ASSIGN_OR_RETURN(const auto wanted_slots, restored.state(gid).ReadSlots());
  auto same = [](const kv::SlotCounts& a, const kv::SlotCounts& b) {
    return a.keys == b.keys && a.expires == b.expires && a.deletion == b.deletion;
  };
  if (!std::ranges::equal(*slots.counts, *wanted_slots.counts, same)) {
    return absl::DataLossError(fmt::format("the standby's group {} has other counts", gid));
  }
  KDB_ASSIGN_OR_RETURN(const auto shared, SharedRecordsOf(promoted.engine(gid)));
  KDB_ASSIGN_OR_RETURN(const auto wanted, SharedRecordsOf(restored.engine(gid)));
  return CheckSameRecords(shared, wanted);
}

}  // namespace

absl::Status CheckSameState(const RestoredCluster& promoted, const RestoredCluster& restored,
                            const exec::SlotSet& converted) {
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    KDB_ASSIGN_OR_RETURN(const auto records, RecordsToCompare(promoted, slot, converted[slot]));
    KDB_ASSIGN_OR_RETURN(const auto wanted, RecordsToCompare(restored, slot, converted[slot]));
    KDB_RETURN_IF_ERROR(CheckSameRecords(records, wanted));
  }
  for (uint64_t gid = 1; gid <= promoted.size(); ++gid) {
    KDB_RETURN_IF_ERROR(CheckSameGroup(promoted, restored, gid));
  }
  return absl::OkStatus();
}

}  // namespace kdb::sim
