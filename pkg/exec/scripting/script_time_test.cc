#include "pkg/exec/scripting/script_time.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/apply_levels.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

class ScriptTimeTest : public ::testing::Test {
 protected:
  static constexpr int64_t kStartMs = 1'700'000'000'000;
  static constexpr int64_t kStartUs = kStartMs * 1000;
  static constexpr char kTime[] = "local t = redis.call('time') return t[1] * 1e6 + t[2]";

  ScriptTimeTest() { shard_.set_now_ms(kStartMs); }

  static int64_t NumberOf(const std::string& reply) {
    return resp::ReadReply(reply).value().integer;
  }
  int64_t Time() { return NumberOf(shard_.Run({"EVAL", kTime, "0"})); }
  int64_t Stored() { return ReadScriptTime(shard_.engine()).value(); }

  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(ScriptTimeTest, EachRunReadsALaterTime) {
  shard_.OpenBatch();
  for (int64_t run = 0; run < 2500; ++run) ASSERT_EQ(Time(), kStartUs + run);
  shard_.CloseBatch();
  shard_.set_now_ms(kStartMs + 1);
  EXPECT_EQ(Time(), kStartUs + 2500);
  shard_.set_now_ms(kStartMs + 3);
  EXPECT_EQ(Time(), kStartUs + 3000);
}

TEST_F(ScriptTimeTest, FunctionsAndReadOnlyScriptsShareTheSequence) {
  shard_.Run({"FUNCTION", "LOAD",
              std::string("#!lua name=l\nredis.register_function{function_name = 'now', flags = "
                          "{'no-writes'}, callback = function() ") +
                  kTime + " end}"});
  EXPECT_EQ(NumberOf(shard_("FCALL now 0")), kStartUs);
  EXPECT_EQ(NumberOf(shard_("FCALL_RO now 0")), kStartUs + 1);
  EXPECT_EQ(NumberOf(shard_.Run({"EVAL_RO", kTime, "0"})), kStartUs + 2);
}

TEST_F(ScriptTimeTest, TimeStandsStillWithinARun) {
  Time();
  EXPECT_EQ(shard_.Run({"EVAL", "return redis.call('time')[2] .. redis.call('time')[2]", "0"}),
            "$2\r\n11\r\n");
  EXPECT_EQ(Stored(), kStartUs + 1);
}

TEST_F(ScriptTimeTest, OnlyALoggedCallOfTimeStoresIt) {
  shard_.Run({"EVAL", "return redis.call('incr', 'n')", "0"});
  EXPECT_EQ(Stored(), 0);
  Time();
  EXPECT_EQ(NumberOf(shard_.Read({"EVAL_RO", kTime, "0"})), kStartUs + 1);
  EXPECT_EQ(Stored(), kStartUs);
}

TEST_F(ScriptTimeTest, ATimeFarAheadOfTheCalendarIsDropped) {
  Time();
  shard_.set_now_ms(kStartMs - kMaxScriptTimeLeadMs);
  EXPECT_EQ(Time(), kStartUs + 1);
  shard_.set_now_ms(kStartMs - kMaxScriptTimeLeadMs - 1);
  EXPECT_EQ(Time(), shard_.now_ms() * 1000);
  EXPECT_EQ(Time(), shard_.now_ms() * 1000 + 1);
}

TEST_F(ScriptTimeTest, AGroupAdoptsTheLatestCredibleTime) {
  storage::Overlay writer(shard_.engine());
  const auto adopt = [&writer](int64_t time_us, int64_t now_ms) {
    EXPECT_EQ(AdoptScriptTime(time_us, now_ms, writer), absl::OkStatus());
    return ReadScriptTime(writer).value();
  };
  constexpr int64_t kHourMs = 3'600'000;
  constexpr int64_t kFarUs = (kStartMs + kHourMs) * 1000;
  EXPECT_EQ(adopt(0, kStartMs), 0);
  EXPECT_EQ(adopt(kStartUs + 5, kStartMs), kStartUs + 5);
  EXPECT_EQ(adopt(kStartUs + 4, kStartMs), kStartUs + 5);
  EXPECT_EQ(adopt(kFarUs, kStartMs), kStartUs + 5);
  EXPECT_EQ(adopt(kFarUs, kStartMs + kHourMs), kFarUs);
  EXPECT_EQ(adopt(kStartUs + 6, kStartMs), kStartUs + 6);
}

TEST_F(ScriptTimeTest, ADamagedRecordIsTheEnginesError) {
  storage::Overlay writer(shard_.engine());
  for (const std::string& record : {std::string("short"), std::string(8, '\xff')}) {
    writer.Put(ScriptTimeKey(), record);
    EXPECT_TRUE(absl::IsDataLoss(ReadScriptTime(writer).status()));
  }
}

TEST_F(ScriptTimeTest, EarlierLevelsRepeatTheMillisecond) {
  shard_.set_level(kRisingTimeLevel - 1);
  EXPECT_EQ(Time(), kStartUs);
  EXPECT_EQ(Time(), kStartUs);
  EXPECT_EQ(Stored(), 0);
}

}  // namespace
}  // namespace kdb::exec
