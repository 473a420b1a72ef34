#include "pkg/exec/limits/eviction.h"

#include <algorithm>
#include <utility>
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

// A search for random keys with an expiry reads at most this many keys for each victim.
constexpr uint64_t kReadsPerVictim = 16;

// Returns nullopt if the key does not exist.
absl::StatusOr<std::optional<bool>> HasExpiry(const Environment& env, std::string_view key,
                                              uint8_t database, uint64_t* read_bytes) {
  std::string record_key, bytes;
  HeadKey(PartitionOf(key, database), key, &record_key);
  KDB_ASSIGN_OR_RETURN(const bool found, env.reader.Get(record_key, &bytes));
  if (!found) return std::nullopt;
  *read_bytes += record_key.size() + bytes.size();
  Head head;
  if (!DecodeHead(bytes, &head)) return BadHead(bytes);
  return head.expire_ms.has_value();
}

// Lists keys in the order of eviction. It does not look beyond the last key that it needs, because
// many tombstones may follow.
class Victims {
 public:
  // Database 0 has many partitions. The first is drawn by its number of keys.
  Victims(Environment& env, std::vector<PartitionCounts> partitions, const EvictionStep& step)
      : env_(env), partitions_(std::move(partitions)), step_(step), random_(*env.rev) {
    if (partitions_.size() < 2) return;
    uint64_t all = 0;
    for (const PartitionCounts& counts : partitions_) all += counts.keys;
    auto first = partitions_.begin();
    for (uint64_t nth = random_.Uniform(all); nth >= first->keys; ++first) nth -= first->keys;
    std::rotate(partitions_.begin(), first, partitions_.end());
  }

  // The bounds differ between replicas, but no key is below them.
  absl::Status AddExpired() {
    for (const auto& [partition, _, expires] : partitions_) {
      const int64_t bound_ms = env_.expiries->of(partition);
      if (expires == 0 || bound_ms > env_.now_ms) continue;
      std::string begin, end;
      ExpiryKey(partition, bound_ms, {}, &begin);
      ExpiryKey(partition, env_.now_ms + 1, {}, &end);
      KDB_RETURN_IF_ERROR(Add(begin, end, keys.size() + expires));
    }
    return absl::OkStatus();
  }

  absl::Status AddEarliestExpiries() {
    for (const auto& [partition, _, expires] : partitions_) {
      const int64_t bound_ms = env_.expiries->of(partition);
      const size_t before = keys.size();
      std::string begin, place, end;
      ExpiryKey(partition, bound_ms, {}, &begin);
      ExpiryKey(partition, std::max(bound_ms, step_.from_ms), {}, &place);
      RecordEnd(partition, RecordKind::kExpiry, &end);
      KDB_RETURN_IF_ERROR(Add(place, end, before + expires));
      if (place == begin && keys.size() > before) env_.expiries->Found(partition, times[before]);
      KDB_RETURN_IF_ERROR(Add(begin, place, before + expires));
    }
    return absl::OkStatus();
  }

  absl::Status AddRandom(bool only_expiring) {
    for (const auto& [partition, all, expires] : partitions_) {
      if (only_expiring && expires == 0) continue;
      const bool selects = only_expiring && expires < all;
      std::string begin, place, end;
      RecordPrefix(partition, RecordKind::kScan, &begin);
      ScanKey(partition, random_.Next() & kHash48Max, {}, &place);
      RecordEnd(partition, RecordKind::kScan, &end);
      KDB_RETURN_IF_ERROR(Add(place, end, step_.max_keys, selects));
      KDB_RETURN_IF_ERROR(Add(begin, place, step_.max_keys, selects));
    }
    return absl::OkStatus();
  }

  void AddKey(std::string_view key, uint8_t database, int64_t time = 0) {
    keys.push_back({std::string(key), database});
    times.push_back(time);
  }

  std::vector<DueKey> keys;    // a key with an expiry may be there several times
  std::vector<int64_t> times;  // of each key; 0: it comes from the scan index

 private:
  // With `selects`, it reads the heads, and passes the keys without an expiry.
  absl::Status Add(const std::string& begin, const std::string& end, uint64_t most,
                   bool selects = false) {
    const auto ends = [&] {
      return keys.size() >= std::min(most, step_.max_keys) || bytes_ > step_.budget_bytes ||
             (selects && (reads_ >= kReadsPerVictim * step_.max_keys ||
                          read_bytes_ > kReadBytesPerBudgetByte * step_.budget_bytes));
    };
    if (ends() || begin >= end) return absl::OkStatus();
    const bool expires = KindOfRecord(begin) == RecordKind::kExpiry;
    const uint8_t database = DatabaseOfRecord(begin);
    const auto it = env_.reader.NewIterator(begin, end);
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      const std::string_view key =
          it->key().substr(expires ? kExpiryPrefixBytes : kScanPrefixBytes);
      std::optional<bool> takes = true;
      if (selects) {
        ++reads_;
        KDB_ASSIGN_OR_RETURN(takes, HasExpiry(env_, key, database, &read_bytes_));
      }
      if (takes.value_or(false)) {
        AddKey(key, database, expires ? TimeOfExpiryKey(it->key()) : 0);
        bytes_ += it->key().size();
      }
      if (ends()) break;
    }
    return it->status();
  }

  Environment& env_;
  std::vector<PartitionCounts> partitions_;
  const EvictionStep& step_;
  Random random_;
  size_t bytes_ = 0;  // of `keys`
  uint64_t reads_ = 0;
  uint64_t read_bytes_ = 0;
};

absl::Status ListBelowEvictionLevel(Victims& victims, KeySizer& sizer, const EvictionStep& step,
                                    const DatabaseLimit& limit) {
  if (step.oversized) {
    KDB_ASSIGN_OR_RETURN(const KeySize size, sizer.SizeOf(*step.oversized));
    if (size.bytes > limit.max_bytes) victims.AddKey(*step.oversized, sizer.database());
    return absl::OkStatus();
  }
  KDB_RETURN_IF_ERROR(victims.AddEarliestExpiries());
  return victims.AddRandom(/*only_expiring=*/false);
}

// The leader has read an oversized key whole, so the sample of a replica is not asked.
absl::Status ListByPolicy(Victims& victims, const Environment& env, uint8_t database,
                          const EvictionStep& step, shard::Eviction eviction) {
  if (step.oversized) {
    uint64_t read_bytes = 0;
    KDB_ASSIGN_OR_RETURN(const auto expires,
                         HasExpiry(env, *step.oversized, database, &read_bytes));
    if (!expires) return absl::OkStatus();  // the measurement still counts the deleted key
    if (*expires || eviction != shard::Eviction::kOnlyExpiring) {
      victims.AddKey(*step.oversized, database);
      return absl::OkStatus();
    }
  }
  KDB_RETURN_IF_ERROR(victims.AddExpired());
  if (eviction != shard::Eviction::kAny) {
    KDB_RETURN_IF_ERROR(victims.AddRandom(/*only_expiring=*/true));
    KDB_RETURN_IF_ERROR(victims.AddEarliestExpiries());
  }
  if (eviction == shard::Eviction::kOnlyExpiring) return absl::OkStatus();
  return victims.AddRandom(/*only_expiring=*/false);
}

}  // namespace

absl::StatusOr<Evictions> Evict(Environment& env, uint8_t database, const EvictionStep& step,
                                OnDueKeys on_due) {
  KDB_ASSIGN_OR_RETURN(DatabaseRecord record, DatabaseRecordOf(env.reader, database));
  DatabaseLimit limit = record.limit;
  if (!limit.evicts || !limit.exceeded() || env.hold.Holds(env.now_ms)) return Evictions();
  KeySizer sizer(env.reader, database);
  KDB_ASSIGN_OR_RETURN(auto partitions, FilledPartitions(env, database));
  Victims victims(env, std::move(partitions), step);
  // A migration can bring a newer policy to a group whose level has yet to rise.
  const bool is_old =
      env.level < kEvictionLevel && limit.eviction == shard::Eviction::kExpiringFirst;
  KDB_RETURN_IF_ERROR(is_old ? ListBelowEvictionLevel(victims, sizer, step, limit)
                             : ListByPolicy(victims, env, database, step, limit.eviction));
  on_due(victims.keys);
  Keyspace keyspace(env);
  Evictions evicted;
  for (size_t i = 0; i < victims.keys.size(); ++i) {
    KDB_ASSIGN_OR_RETURN(const Keyspace::Evicted gone, keyspace.Evict(victims.keys[i].key, sizer));
    limit.used_bytes -= std::min(limit.used_bytes, gone.bytes);
    evicted.reached_ms = victims.times[i];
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
