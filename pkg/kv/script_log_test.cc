// The runs of a script whose lines of redis.log reach the server's log.
#include "pkg/kv/script_log.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/loans/loan_fixture_test.h"

namespace kdb::kv {
namespace {

class ScriptLogTest : public LoanTest, public ScriptLog {
 protected:
  ScriptLogTest() { a_.replica.state().SetScriptLog(this); }

  bool Wants(int level) const override { return level >= 2; }
  void Write(const ScriptLines& run) override {
    for (const auto& [level, text] : run.lines) lines_.push_back(fmt::format("{} {}", level, text));
    dropped_ += run.dropped;
  }

  std::vector<std::string> lines_;
  uint64_t dropped_ = 0;
};

TEST_F(ScriptLogTest, WantedLinesArriveInOrder) {
  a_.Run(
      Eval("redis.log(redis.LOG_WARNING, 'a', 1) redis.log(redis.LOG_DEBUG, 'b') "
           "redis.log(redis.LOG_NOTICE, 'c') error('the lines stay')",
           {"{a}k"}));
  EXPECT_THAT(lines_, ::testing::ElementsAre("3 a 1", "2 c"));
}

TEST_F(ScriptLogTest, ARunKeepsFewAndShortLines) {
  a_.Run(Eval("for i = 1, 150 do redis.log(3, ('x'):rep(5000)) end", {"{a}k"}));
  EXPECT_EQ(lines_, std::vector(ScriptLines::kMaxLines,
                                "3 " + std::string(ScriptLines::kMaxLineBytes, 'x')));
  EXPECT_EQ(dropped_, 50);
}

TEST_F(ScriptLogTest, ARunThatIsRepeatedLogsNothing) {
  EXPECT_EQ(a_.Run(Eval("redis.log(3, 'a') redis.call('get', '{b}k')", {"{a}k"})), "needs");
  const wire::Op writes = Eval("redis.log(3, 'b') redis.call('del', KEYS[1])", {"{a}k"});
  const wire::Op is_slow = Eval("redis.log(3, 'c') for i = 1, 1e6 do end", {"{a}k"});
  for (const wire::Op& op : {writes, is_slow}) {
    a_.Run(op);
    EXPECT_EQ(a_.Read(op).code, wire::ResultCode::kByIndex);
  }
  EXPECT_THAT(lines_, ::testing::ElementsAre("3 b", "3 c"));
}

TEST_F(ScriptLogTest, AReadLogsToo) {
  EXPECT_EQ(a_.Read("EVAL_RO redis.log(3,'a')return(1) 1 {a}k"), ":1\r\n");
  EXPECT_THAT(lines_, ::testing::ElementsAre("3 a"));
}

}  // namespace
}  // namespace kdb::kv
