#include "pkg/exec/limits/eviction.h"

#include <algorithm>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/exec/budget.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/keyspace.h"
#include "pkg/exec/limits/key_size.h"

namespace kdb::exec {
namespace {

constexpr uint64_t kReadBytesPerBudgetByte = 4;

// Lists keys in the order of eviction.
class Victims {
 public:
  Victims(Environment& env, Partition partition, const EvictionStep& step)
      : env_(env), partition_(partition), step_(step) {}

  // The index has `count` keys. The bound differs between replicas, but no key is below it.
  absl::Status AddEarliestExpiries(uint64_t count) {
    const int64_t bound_ms = env_.expiries->of(partition_);
    std::string begin, place, end;
    ExpiryKey(partition_, bound_ms, {}, &begin);
    ExpiryKey(partition_, std::max(bound_ms, step_.from_ms), {}, &place);
    RecordEnd(partition_, RecordKind::kExpiry, &end);
    KDB_RETURN_IF_ERROR(Add(place, end, count));
    if (place == begin && !times.empty()) env_.expiries->Found(partition_, times.front());
    return Add(begin, place, count);
  }

  absl::Status AddFromRandomPlace() {
    std::string begin, place, end;
    RecordPrefix(partition_, RecordKind::kScan, &begin);
    ScanKey(partition_, Random(*env_.rev).Next() & kHash48Max, {}, &place);
    RecordEnd(partition_, RecordKind::kScan, &end);
    KDB_RETURN_IF_ERROR(Add(place, end, step_.max_keys));
    return Add(begin, place, step_.max_keys);
  }

  // A key with an expiry may be there twice.
  std::vector<DueKey> keys;
  std::vector<int64_t> times;  // of the first keys, which are those of the expiry index

 private:
  // It does not look beyond the last key that it needs, because many tombstones may follow.
  absl::Status Add(const std::string& begin, const std::string& end, uint64_t most) {
    const auto full = [&] {
      return keys.size() >= std::min(most, step_.max_keys) || bytes_ > step_.budget_bytes;
    };
    if (full() || begin >= end) return absl::OkStatus();
    const bool expires = KindOfRecord(begin) == RecordKind::kExpiry;
    const size_t prefix_bytes = expires ? kExpiryPrefixBytes : kScanPrefixBytes;
    const auto it = env_.reader.NewIterator(begin, end);
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      keys.push_back({std::string(it->key().substr(prefix_bytes)), partition_.database});
      if (expires) times.push_back(TimeOfExpiryKey(it->key()));
      bytes_ += it->key().size();
      if (full()) break;
    }
    return it->status();
  }

  Environment& env_;
  const Partition partition_;
  const EvictionStep& step_;
  size_t bytes_ = 0;
};

}  // namespace

absl::StatusOr<Evictions> Evict(Environment& env, uint8_t database, const EvictionStep& step,
                                OnDueKeys on_due) {
  KDB_ASSIGN_OR_RETURN(DatabaseRecord record, DatabaseRecordOf(env.reader, database));
  DatabaseLimit limit = record.limit;
  if (!limit.evicts || !limit.exceeded() || env.hold.Holds(env.now_ms)) return Evictions();
  KeySizer sizer(env.reader, database);
  Victims victims(env, sizer.partition(), step);
  if (step.oversized) {
    KDB_ASSIGN_OR_RETURN(const uint64_t size, sizer.SizeOf(*step.oversized));
    if (size > limit.max_bytes) victims.keys.push_back({*step.oversized, database});
  } else {
    KDB_RETURN_IF_ERROR(victims.AddEarliestExpiries(record.expires));
    KDB_RETURN_IF_ERROR(victims.AddFromRandomPlace());
  }
  on_due(victims.keys);
  Keyspace keyspace(env);
  Evictions evicted;
  for (size_t i = 0; i < victims.keys.size(); ++i) {
    KDB_ASSIGN_OR_RETURN(const Keyspace::Evicted gone, keyspace.Evict(victims.keys[i].key, sizer));
    limit.used_bytes -= std::min(limit.used_bytes, gone.bytes);
    evicted.reached_ms = i < victims.times.size() ? victims.times[i] : 0;
    evicted.keys += gone.was_live ? 1 : 0;
    const uint64_t spent = BatchBytes(env) + sizer.cost() / kReadBytesPerBudgetByte;
    if (!limit.exceeded() || spent >= step.budget_bytes) break;
  }
  KDB_RETURN_IF_ERROR(keyspace.status());
  limit.evicted_keys += evicted.keys;
  KDB_ASSIGN_OR_RETURN(record, DatabaseRecordOf(env.reader, database));  // its counts have changed
  record.limit = limit;
  WriteDatabase(env, database, record);
  return evicted;
}

}  // namespace kdb::exec
