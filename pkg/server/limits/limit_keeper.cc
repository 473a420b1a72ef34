#include "pkg/server/limits/limit_keeper.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "pkg/base/shortage.h"
#include "pkg/base/status.h"
#include "pkg/kv/limits/limit_rules.h"
#include "pkg/server/limits/limit_metrics.h"
#include "pkg/shard/database.h"

namespace kdb::server {
namespace {

constexpr std::chrono::milliseconds kBusyLimitTick{3};
constexpr std::chrono::milliseconds kIdleLimitTick{50};
constexpr std::chrono::milliseconds kRestAfterRefusal{10};
// These two hold while a database is far from its limit.
constexpr std::chrono::milliseconds kMeasureSizeEvery{100};
constexpr std::chrono::seconds kLogSizeEvery{1};
// The first entry waits this long for the count, which may find a key larger than the limit.
constexpr std::chrono::milliseconds kPatienceForCount{500};
constexpr std::chrono::seconds kLongestWaitOfWriters{2};
constexpr uint64_t kCountedBytesPerTick = 1 << 20;
constexpr uint64_t kComparedBytesPerTick = 16 << 20;
// A new large collection is read at once. One that has changed gets this at each regular
// measurement, which is about a tenth of the time.
constexpr uint64_t kConfirmedBytesPerTick = 4 << 20;
constexpr size_t kMostEvictionBytes = 4 << 20;
// A cache evicts after this many unmeasured bytes, or at the next regular measurement. So a slow
// writer does not pay an entry for each write, and a step is short for the other databases.
constexpr uint64_t kWrittenBytesPerEviction = 64 << 10;

// Whether writers wait, or soon will.
bool IsShortOfAllowance(const exec::DatabaseLimit& limit) {
  if (!limit.full) return limit.unmeasured_bytes >= limit.allowance() / 4;
  return limit.drain_allowance() > 0 && limit.unmeasured_bytes > limit.drain_allowance() / 4;
}

bool NeedsMeasurement(const exec::DatabaseLimit& limit, bool can_evict) {
  if (IsShortOfAllowance(limit)) return true;
  if (limit.used_bytes + limit.unmeasured_bytes <= limit.max_bytes) return false;
  if (!can_evict) return !limit.full;
  return limit.exceeded() || limit.unmeasured_bytes >= kWrittenBytesPerEviction;
}

// The entry stops at the limit, but it lists all of these keys first. Listing passes the tombstones
// between them, and can cost more than deleting.
uint64_t KeysToEvict(uint64_t used_bytes, uint64_t all_keys, const exec::DatabaseLimit& limit) {
  constexpr uint64_t kSpareKeys = 16;
  const uint64_t mean = used_bytes / std::max<uint64_t>(all_keys, 1) + 1;
  const uint64_t keys = (used_bytes - limit.max_bytes) / mean;
  return keys + keys / 8 + kSpareKeys;
}

}  // namespace

// Lets eviction go on through the expiry index. With different times to live, a step from the start
// passes the tombstones of all earlier steps. But new keys may expire earlier, so the sweep begins
// again after an eighth of the keys, or after a second.
class ExpirySweep {
 public:
  int64_t NextFromMs(Clock::Duration now, uint64_t keys) {
    if (now >= ends_ || evicted_ >= keys / 8) {
      ends_ = now + std::chrono::seconds(1);
      evicted_ = 0;
      reached_ms_ = 0;
    }
    return reached_ms_;
  }
  void Note(const kv::LimitResult& result) {
    evicted_ += result.evicted_keys;
    if (result.evicted_keys > 0) reached_ms_ = result.reached_ms;
  }

 private:
  Clock::Duration ends_{};
  uint64_t evicted_ = 0;
  int64_t reached_ms_ = 0;
};

struct LimitKeeper::Database {
  Database(const Parts& parts, uint8_t number, uint64_t epoch)
      : number(number),
        epoch(epoch),
        meter(number, parts.state.changed_keys()),
        metrics(parts.metrics, number),
        began(parts.clock.Monotonic()) {}

  const uint8_t number;
  const uint64_t epoch;  // of its slot
  kv::DatabaseMeter meter;
  LimitMetrics metrics;
  const Clock::Duration began;
  Clock::Duration had_allowance = began;
  Clock::Duration measure_at = began;
  Clock::Duration confirm_at = began;
  Clock::Duration log_at = began;
  // A result comes before its changes are visible. Until then, the record still has this revision.
  uint64_t replaced_revision = 0;
  // It doubles while steps end at their number of keys: the victims are smaller than the mean.
  uint64_t least_keys = 0;
  ExpirySweep sweep;
};

LimitKeeper::LimitKeeper(const Parts& parts) : parts_(parts), tasks_(parts.executor) {
  tasks_.Post([this] { Tick(); });
}

LimitKeeper::~LimitKeeper() { Stop(); }

void LimitKeeper::Tick() {
  Look();
  const bool busy = parts_.clock.Monotonic() < busy_until_;
  tasks_.PostAfter(busy ? kBusyLimitTick : kIdleLimitTick, [this] { Tick(); });
}

void LimitKeeper::Look() {
  const bool keeps = parts_.state.stats().limited.any() && parts_.leads();
  const absl::Status status = keeps ? LookAtAll() : absl::OkStatus();
  if (!keeps || !status.ok()) databases_ = {};
  if (!status.ok() && !IsShortage(status)) parts_.on_fatal(status);
}

absl::Status LimitKeeper::LookAtAll() {
  KDB_ASSIGN_OR_RETURN(kv::ShardState::View newest, parts_.state.NewView());
  const View view = std::make_shared<kv::ShardState::View>(std::move(newest));
  const redis::DatabaseSet limited =
      kv::LimitsInForce(parts_.state.stats().limited, *view->ownership);
  for (uint8_t number = 0; number < redis::kDatabases; ++number) {
    const kv::SlotRecord& slot = view->ownership->records[shard::SlotOfDatabase(number)];
    std::unique_ptr<Database>& database = databases_[number];
    const bool keeps = limited[number] && slot.held();
    if (database != nullptr && (!keeps || database->epoch != slot.epoch)) database.reset();
    if (!keeps) continue;
    if (database == nullptr) database = std::make_unique<Database>(parts_, number, slot.epoch);
    KDB_RETURN_IF_ERROR(LookAt(*database, view));
  }
  return absl::OkStatus();
}

absl::Status LimitKeeper::LookAt(Database& database, const View& view) {
  const Clock::Duration now = parts_.clock.Monotonic();
  const kv::SnapshotCounts counts(*view->snapshot, view->counts);
  KDB_ASSIGN_OR_RETURN(const auto record,
                       exec::CountedRecordOf(*view->snapshot, counts, database.number));
  KDB_RETURN_IF_ERROR(counts.status());
  const exec::DatabaseLimit& limit = record.limit;
  kv::DatabaseMeter& meter = database.meter;
  database.metrics.Show(limit);
  if (limit.allowance() > 0) database.had_allowance = now;
  const bool can_evict = record.can_evict() && !view->hold.Holds(parts_.proposer.NowMs());
  const bool urgent =
      meter.counting() || meter.doubts() || !meter.ready() || NeedsMeasurement(limit, can_evict);
  if (urgent || limit.unmeasured_bytes > 0) busy_until_ = now + kMeasureSizeEvery;
  const bool may_log = !logging_[database.number] && limit.max_bytes != 0 &&
                       limit.revision != database.replaced_revision &&
                       view->ownership->owned[shard::SlotOfDatabase(database.number)];
  if (!(urgent && may_log) && now < database.measure_at) return absl::OkStatus();
  database.measure_at = now + kMeasureSizeEvery;
  KDB_RETURN_IF_ERROR(meter.Advance({view, view->snapshot.get()}, kComparedBytesPerTick));
  KDB_RETURN_IF_ERROR(meter.Count(kCountedBytesPerTick));
  if (meter.doubts() || now >= database.confirm_at) {
    database.confirm_at = now + kMeasureSizeEvery;
    KDB_RETURN_IF_ERROR(meter.Confirm(kConfirmedBytesPerTick));
  }
  const bool too_early = meter.counting() && now < database.began + kPatienceForCount;
  const bool current = meter.ready() && meter.record().limit.revision == limit.revision;
  if (!may_log || !current || too_early) return absl::OkStatus();
  if (const auto measurement = Judge(database, record.keys, can_evict)) Log(database, *measurement);
  return absl::OkStatus();
}

std::optional<kv::Measurement> LimitKeeper::Judge(Database& database, uint64_t all_keys,
                                                  bool can_evict) const {
  const Clock::Duration now = parts_.clock.Monotonic();
  const exec::DatabaseLimit& limit = database.meter.record().limit;
  const uint64_t used = database.meter.bytes();
  kv::Measurement measurement{
      .database = database.number,
      .revision = limit.revision,
      .unmeasured_bytes = limit.unmeasured_bytes,
      .used_bytes = used,
      .overdue = limit.full || now - database.had_allowance >= kLongestWaitOfWriters};
  const bool exceeded = used > limit.max_bytes;
  if (exceeded && can_evict) {
    // The collection that is being read may be larger than the limit, and must then go alone.
    if (database.meter.doubts() && !measurement.overdue &&
        limit.unmeasured_bytes < limit.allowance())
      return std::nullopt;
    const uint64_t keys = std::max(KeysToEvict(used, all_keys, limit), database.least_keys);
    measurement.eviction = {.max_keys = std::min<uint64_t>(keys, kv::kMaxExpireKeys),
                            .budget_bytes = std::min(parts_.op_memory, kMostEvictionBytes),
                            .oversized = database.meter.KeyAbove(limit.max_bytes),
                            .from_ms = database.sweep.NextFromMs(now, all_keys)};
    return measurement;
  }
  const bool differs = used != limit.used_bytes || limit.unmeasured_bytes > 0;
  const bool due = IsShortOfAllowance(limit) || now >= database.log_at;
  if (exceeded != limit.full || (differs && due)) return measurement;
  return std::nullopt;
}

// After an error, as when leadership is lost, the leader of that time measures again.
void LimitKeeper::Log(Database& database, const kv::Measurement& measurement) {
  logging_.set(database.number);
  database.log_at = parts_.clock.Monotonic() + kLogSizeEvery;
  auto done = [this, number = database.number, revision = measurement.revision,
               max_keys = measurement.eviction.max_keys,
               &counter = database.metrics.evicted()](const absl::StatusOr<Payload>& bytes) {
    const auto result = bytes.ok() ? kv::DecodeLimitResult(bytes->view()) : bytes.status();
    if (!result.ok() || result->code != kv::LimitResult::Code::kDone) {
      // The entry may have claimed the slot, and only the next one releases it.
      return tasks_.PostAfter(kRestAfterRefusal, [this, number] {
        logging_.reset(number);
        if (Database* kept = databases_[number].get()) kept->log_at = kept->measure_at = {};
      });
    }
    counter.Increment(static_cast<double>(result->evicted_keys));
    const uint64_t least_keys = result->evicted_keys == max_keys ? 2 * max_keys : 0;
    tasks_.Post([this, number, revision, least_keys, step = *result] {
      logging_.reset(number);
      if (databases_[number] == nullptr) return;
      databases_[number]->replaced_revision = revision;
      databases_[number]->least_keys = least_keys;
      databases_[number]->sweep.Note(step);
    });
  };
  parts_.proposer.Propose(kv::EntryKind::kMeasurement, kv::EncodeMeasurement(measurement),
                          std::move(done));
}

}  // namespace kdb::server
