// The generated log's limits of databases. Some stay in force for the entries that follow.
#include <fmt/format.h>

#include "pkg/kv/limits/database_meter.h"
#include "pkg/kv/limits/limit_entries.h"
#include "pkg/testing/determinism/log_generator_test.h"

namespace kdb::determinism {

void LogGenerator::AddDatabaseLimit() {
  const bool has_policies = level() >= kEvictionLevel;
  const auto database = static_cast<uint8_t>(has_policies && owned_.all() ? random_.Uniform(3)
                                                                          : 1 + random_.Uniform(2));
  kv::LimitChange change{.database = database,
                         .max_bytes = random_.OneIn(5) ? 0 : 200 + random_.Uniform(3000),
                         .evicts = !random_.OneIn(3),
                         .confirmed = !random_.OneIn(4)};
  if (has_policies) change.eviction = static_cast<shard::Eviction>(random_.Uniform(3));
  Add(kv::EntryKind::kSetLimit, kv::EncodeLimitChange(change));
  for (int turn = 0; turn < 3; ++turn) {
    const std::string key = fmt::format("cached{}", random_.Uniform(30));
    const std::string value(random_.Uniform(300), 'v');
    const std::string ttl_ms = std::to_string(1 + random_.Uniform(3000));
    const std::string heartbeat =
        "redis.call('sadd', KEYS[1] .. 1, ARGV[1]) redis.call('hset', KEYS[1], 'a', 1) "
        "redis.call('hset', KEYS[1], 'b', 2)";
    Send({OpOf({"set", key, value, "px", ttl_ms}, database),
          OpOf({"rpush", "queue", value, value, value}, database),
          OpOf({"kdb.putback", ttl_ms, "lpush", "jobs", value}, database),
          OpOf({"eval", "redis.call('rpop', KEYS[1]) redis.call('set', KEYS[1] .. 1, ARGV[1])", "1",
                "queue", value},
               database),
          OpOf({"eval", heartbeat, "1", "{worker}", ttl_ms}, database),
          OpOf({"kdb.limit"}, database)},
         1 << 20);
    if (has_policies && random_.OneIn(3)) {
      // The first script uses up the allowance, so the third follows a throttled one.
      const wire::Op script =
          OpOf({"eval", "redis.call('setrange', KEYS[1], 4000, 'v')", "1", "wide"}, database);
      std::vector<wire::Op> ops = {script, script, script, OpOf({"incr", "neighbor"}, 3)};
      OwnSlotsOf(ops);
      ops.front().resume = ops.back().resume = true;
      Session& session = sessions_[random_.Uniform(sessions_.size())];
      SendAs({session.id, ++session.seq, 0, true, true, true}, ops, 1 << 20);
    }
    AddMeasurement(database);
  }
  if (has_policies && random_.OneIn(4)) Send({OpOf({"flushdb"}, database)}, 1 << 20);
  if (database != 0 && random_.OneIn(4)) AddMove(database);
  if (database == 0 || !random_.OneIn(4))
    Add(kv::EntryKind::kSetLimit, kv::EncodeLimitChange({database}));
}

void LogGenerator::AddMeasurement(uint8_t database) {
  const exec::DatabaseLimit limit = exec::DatabaseRecordOf(cold_.engine(), database).value().limit;
  kv::Measurement measurement{
      .database = database,
      .revision = limit.revision,
      .unmeasured_bytes = limit.unmeasured_bytes,
      .used_bytes = kv::EstimateDatabase(cold_.engine(), database).value().likely,
      .overdue = random_.OneIn(4),
      .eviction = {.max_keys = random_.Uniform(10), .budget_bytes = random_.Uniform(8000)}};
  if (random_.OneIn(2)) measurement.eviction.from_ms = log_.now_ms + 1500;
  if (random_.OneIn(6)) measurement.eviction.oversized = "queue";
  if (random_.OneIn(3)) AddClientBatch();
  const Outcome& after = Add(kv::EntryKind::kMeasurement, kv::EncodeMeasurement(measurement));
  if (kv::DecodeLimitResult(after.result.view()).value().evicted_keys == 0) return;
  EXPECT_TRUE(limit.evicts) << "entry " << log_.Last();
  coverage_.NoteEviction();
}

}  // namespace kdb::determinism
