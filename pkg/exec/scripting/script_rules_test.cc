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
  for (const char* call : {"('a'):find(text, 1, true)", "(''):match('a' .. text)",
                           "struct.size(text)", "cjson.decode('1' .. text)"}) {
    const std::string script = fmt::format("local text = (' '):rep(2^20) for i = 1, 400 do {} end",
                                           fmt::format("local _ = {}", call));
    EXPECT_THAT(Script(script), ::testing::HasSubstr("steps")) << call;
  }
}

}  // namespace
}  // namespace kdb::exec
