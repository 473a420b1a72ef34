// Which scripts a shard group keeps, and commands in scripts that follow Redis from apply level 4
// on.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/sha1.h"
#include "pkg/exec/scripting/script_store.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

class ScriptRulesTest : public ::testing::Test {
 protected:
  std::string Script(const std::string& text, const char* command = "EVAL") {
    return shard_.Run({command, text, "0"});
  }

  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(ScriptRulesTest, AScriptInConstantUseIsKept) {
  Script("return 2");
  for (uint64_t i = 0; i < 3 * kMaxEvaluatedScripts; ++i) {
    Script(fmt::format("return 'once {}'", i));
    if (i % 100 != 0) continue;
    ASSERT_EQ(Script(Sha1Hex("return 2"), "EVALSHA"), ":2\r\n") << i;
  }
  EXPECT_THAT(Script(Sha1Hex("return 'once 0'"), "EVALSHA"), ::testing::StartsWith("-NOSCRIPT"));
}

TEST_F(ScriptRulesTest, AShebangLineMayHaveTabsAndACarriageReturn) {
  const std::string saved_on_windows = "#!lua\tflags=no-writes\r\nreturn 1";
  EXPECT_EQ(Script(saved_on_windows), ":1\r\n");
  EXPECT_EQ(Script(saved_on_windows, "EVAL_RO"), ":1\r\n");
  EXPECT_THAT(Script("#!lua\nreturn 1", "EVAL_RO"), ::testing::HasSubstr("write flag using *_ro"));
  EXPECT_THAT(Script("#!lua flags=no-writes,\nreturn 1"), ::testing::HasSubstr("Unexpected flag"));
  shard_.set_level(3);
  EXPECT_THAT(Script(saved_on_windows), ::testing::HasSubstr("Unexpected engine"));
}

TEST_F(ScriptRulesTest, AScriptCannotWalkOverAPartOfTheKeys) {
  shard_.owned().reset(shard::SlotOf("elsewhere"));
  for (const char* call : {"'keys', '*'", "'scan', 0", "'flushall'", "'dbsize'", "'randomkey'"}) {
    EXPECT_THAT(Script(fmt::format("pcall(redis.call, {}) return 1", call)),
                ::testing::StartsWith("-CROSSSLOT"));
  }
}

TEST_F(ScriptRulesTest, SelectAndInfoWorkInScripts) {
  EXPECT_EQ(Script("return redis.call('select', 0)"), "+OK\r\n");
  EXPECT_THAT(Script("return redis.pcall('select', 16)"), ::testing::HasSubstr("out of range"));
  EXPECT_EQ(Script("return redis.call('info', 'SERVER'):match('redis_version:(%d+)')"),
            "$1\r\n7\r\n");
}

TEST_F(ScriptRulesTest, ReadingALongTextCostsStepsEvenIfItYieldsNothing) {
  shard_.set_level(kPriceLevel - 1);  // pkg/script/prices/prices_test.cc has the later prices
  for (const char* call : {"('a'):find(text, 1, true)", "(''):match('a' .. text)",
                           "struct.size(text)", "cjson.decode('1' .. text)"}) {
    const std::string script = fmt::format("local text = (' '):rep(2^20) for i = 1, 400 do {} end",
                                           fmt::format("local _ = {}", call));
    EXPECT_THAT(Script(script), ::testing::HasSubstr("steps")) << call;
  }
}

TEST_F(ScriptRulesTest, TheClockOfOsCountsSteps) {
  const std::string timed =
      "local t = os.clock() for i = 1, 1e5 do end return (os.clock() - t) * 1e8";
  const std::string steps = Script(timed);
  EXPECT_THAT(steps, ::testing::MatchesRegex(":250..\r\n"));
  shard_.set_now_ms(shard_.now_ms() + 1000);
  shard_.RestartScripts();
  EXPECT_EQ(Script(timed), steps);
}

TEST_F(ScriptRulesTest, WaitaofInAScriptCountsTheLog) {
  EXPECT_EQ(Script("return redis.call('waitaof', 1, 1, 0)"), "*2\r\n:1\r\n:0\r\n");
}

TEST_F(ScriptRulesTest, EarlierLevelsLackOsAndWaitAndPrintSeventeenDigits) {
  shard_.set_level(kDigestLevel);
  EXPECT_THAT(Script("return os.clock()"),
              ::testing::HasSubstr("nonexistent global variable 'os'"));
  EXPECT_THAT(Script("return redis.call('wait', 0, 0)"), ::testing::HasSubstr("not allowed"));
  EXPECT_EQ(Script("return {double = 0.1}"), "$19\r\n0.10000000000000001\r\n");
  EXPECT_EQ(Script("return redis.call('echo', 0.1)"), "$19\r\n0.10000000000000001\r\n");
}

}  // namespace
}  // namespace kdb::exec
