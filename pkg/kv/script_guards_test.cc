// From kGuardLevel on, a script pays for all that its calls make a replica do.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

using ::testing::HasSubstr;

class ScriptGuardsTest : public ReplicaTest {
 protected:
  static constexpr size_t kNameBytes = 100'000;

  ScriptGuardsTest() : ReplicaTest({.rules = {.scripts = {.steps = 1'000'000}}}) {
    log_.OwnAll();
    log_.RaiseLevel();
    session_ = OpenSession();
  }

  std::string Eval(const std::string& script, std::string_view user) {
    wire::Op op = ArgumentsOp({"EVAL", script, "0", name_}, 0);
    op.user = user;
    return std::string(Send({session_, ++seq_}, {op}).results.at(0).reply);
  }
  // ARGV[1] is a long name.
  int64_t StepsOf(std::string_view call, std::string_view user = {}) {
    const std::string reply = Eval(
        fmt::format("local t = os.clock() local _ = {} return (os.clock() - t) * 1e8", call), user);
    EXPECT_TRUE(reply.starts_with(':')) << reply;
    return std::strtoll(reply.c_str() + 1, nullptr, 10);
  }

  const std::string name_ = std::string(kNameBytes, 'x');
};

TEST_F(ScriptGuardsTest, ACallPaysForItsBytesEvenIfItIsNotExecuted) {
  for (const char* call : {"redis.pcall('object', ARGV[1])", "redis.pcall(ARGV[1])",
                           "redis.pcall('get', ARGV[1], 1)", "redis.pcall('select', ARGV[1])"}) {
    EXPECT_GE(StepsOf(call), kNameBytes / 16) << call;
  }
}

TEST_F(ScriptGuardsTest, EachPatternThatWalksANameCostsSteps) {
  for (const char* call : {"redis.pcall('exists', ARGV[1])", "redis.acl_check_cmd('get', ARGV[1])",
                           "redis.pcall('publish', ARGV[1], 1)"}) {
    EXPECT_GE(StepsOf(call, "app +@all ~*:a:* ~*:b:* &*:a &*:b"), 2 * kNameBytes / 4) << call;
    EXPECT_LT(StepsOf(call, "app +@all ~a:* ~b:* &a:* &b:*"), kNameBytes / 8) << call;
  }
}

// Each of these would compare billions of bytes.
TEST_F(ScriptGuardsTest, OneMatchEndsWithTheScriptsSteps) {
  const std::string pattern = "*" + std::string(30'000, 'x') + "y";
  EXPECT_THAT(Eval("return redis.pcall('exists', ARGV[1])", "app +@all ~" + pattern),
              HasSubstr("more than 1000000 steps"));
  Run("HSET h " + name_ + " v");
  Run("SET " + name_ + " v");
  for (const char* call : {"'keys'", "'scan', 0, 'match'", "'hscan', 'h', 0, 'match'"}) {
    EXPECT_THAT(Eval(fmt::format("return redis.pcall({}, '{}')", call, pattern), {}),
                HasSubstr("more than 1000000 steps"))
        << call;
  }
}

}  // namespace
}  // namespace kdb::kv
