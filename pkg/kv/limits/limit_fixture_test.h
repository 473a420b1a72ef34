// For tests: logs the entries for limits in a TestGroup or a LoanGroup, as a leader does.
#pragma once

#include <fmt/format.h>

#include <string>

#include "pkg/kv/limits/database_meter.h"
#include "pkg/kv/limits/limit_entries.h"
#include "pkg/kv/moves/move_fixture_test.h"

namespace kdb::kv {

exec::DatabaseRecord RecordOfDatabase(auto& group, uint8_t database = 1) {
  return exec::DatabaseRecordOf(group.replica.engine(), database).value();
}

LimitResult::Code LogLimit(auto& group, const LimitChange& change) {
  group.log.Add(EntryKind::kSetLimit, EncodeLimitChange(change));
  return DecodeLimitResult(group.Apply()).value().code;
}

Measurement MeasurementOf(auto& group, uint8_t database = 1) {
  const exec::DatabaseLimit limit = RecordOfDatabase(group, database).limit;
  return {.database = database,
          .revision = limit.revision,
          .unmeasured_bytes = limit.unmeasured_bytes,
          .used_bytes = EstimateDatabase(group.replica.engine(), database).value().likely,
          .eviction = {.max_keys = kMaxExpireKeys, .budget_bytes = 4 << 20}};
}

LimitResult LogMeasurement(auto& group, const Measurement& measurement) {
  group.log.Add(EntryKind::kMeasurement, EncodeMeasurement(measurement));
  return DecodeLimitResult(group.Apply()).value();
}

// The tests use database 1 of group a_.
class LimitedTest : public MoveTest {
 protected:
  static constexpr shard::Slot kSlot = shard::SlotOfDatabase(1);

  std::string Run(std::string_view line) { return a_.Run(CommandOp(line, 1)); }
  std::string Eval(std::string_view text, uint8_t database = 1) {
    return a_.Run(ArgumentsOp({"EVAL", text, "1", "k"}, database));
  }
  // Writes the keys k100, k101 and so on, which count 100 bytes each.
  void Fill(int keys) {
    Eval(fmt::format("for i = 100, {} do redis.call('set', 'k' .. i, ('v'):rep(60)) end",
                     99 + keys));
  }
  LimitResult Measure() { return LogMeasurement(a_, MeasurementOf(a_)); }
};

}  // namespace kdb::kv
