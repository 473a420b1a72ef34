// The same scripts to the executors and to redis-server; replies must be the same bytes.
//
// testdata has scripts that were written by hand; others are random. KDB_SEED and KDB_SCRIPTS in
// the environment change those.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>

#include "pkg/exec/compare/redis_comparison_test.h"
#include "pkg/exec/compare/script_generator_test.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/resp/reference_redis_test.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

using ScriptCommand = std::vector<std::string>;

std::vector<std::string> ReadScripts(const std::string& path) {
  std::ifstream in(path);
  const std::string text{std::istreambuf_iterator<char>(in), {}};
  constexpr std::string_view kSeparator = "\n---\n";
  std::vector<std::string> scripts;
  for (size_t begin = 0; begin < text.size();) {
    const size_t end = std::min(text.find(kSeparator, begin), text.size());
    scripts.push_back(text.substr(begin, end - begin));
    begin = end + kSeparator.size();
  }
  return scripts;
}

class ScriptDifferentialTest : public resp::ReferenceTest {
 protected:
  using ReferenceTest::ReferenceTest;

  void Compare(const ScriptCommand& command) {
    const std::string theirs = redis_->Pipeline({command}).front();
    EXPECT_EQ(shard_.Run(command), theirs) << command[1];
  }
  void Eval(const std::string& script) {
    Compare({"EVAL", script, "2", "key1", "key2", "arg1", "arg2"});
  }
  void UseResp3() {
    redis_->Pipeline({{"HELLO", "3"}});
    shard_.set_version(resp::Version::kResp3);
  }

  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(ScriptDifferentialTest, LuaIsThatOfRedis) {
  const std::vector<std::string> scripts = ReadScripts("testdata/lua.txt");
  ASSERT_GT(scripts.size(), 300u);
  for (const std::string& script : scripts) Eval(script);
}

// Only some builds of Redis 7.0 have the security fixes of later releases.
class ScriptSandboxDifferentialTest : public ScriptDifferentialTest {
 protected:
  ScriptSandboxDifferentialTest() : ScriptDifferentialTest("redis-7.4") {}
};

TEST_F(ScriptSandboxDifferentialTest, TheMetatableOfStringsIsReadOnly) {
  Eval("getmetatable('').__index = 1");
  Eval("return ('x'):rep(2)");
}

TEST_F(ScriptDifferentialTest, CommandsInScriptsReplyTheSame) {
  const std::vector<std::string> scripts = ReadScripts("testdata/commands.txt");
  ASSERT_GT(scripts.size(), 50u);
  for (const std::string& script : scripts) Eval(script);
  UseResp3();
  for (const std::string& script : scripts) Eval(script);
  shard_.CheckInvariants();
}

TEST_F(ScriptDifferentialTest, RandomProgramsEndTheSame) {
  const uint64_t seed = SettingOfRun("KDB_SEED", 1);
  const uint64_t count = SettingOfRun("KDB_SCRIPTS", 1000);
  std::printf("KDB_SEED=%llu\n", static_cast<unsigned long long>(seed));
  ScriptGenerator generator(seed);
  for (uint64_t i = 0; i < count && !HasFailure(); ++i) Eval(generator.Next());
}

TEST_F(ScriptDifferentialTest, CommandsAboutScriptsReplyTheSame) {
  const std::string one = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";  // of "return 1"
  const std::string upper = "E0E1F9FABFC9D4800C877A703B823AC0578FF8DB";
  const std::vector<ScriptCommand> commands = {
      {"EVALSHA", one, "0"},
      {"SCRIPT", "EXISTS", one},
      {"SCRIPT", "LOAD", "return 1"},
      {"SCRIPT", "EXISTS", one, upper, "x", std::string(40, 'g')},
      {"EVALSHA", one, "0"},
      {"EVALSHA", upper, "0"},
      {"EVALSHA_RO", one, "0"},
      {"EVALSHA", one, "-1"},
      {"EVALSHA", "abc", "-1"},
      {"EVALSHA", std::string(40, 'g'), "0"},
      {"SCRIPT", "FLUSH", "NOW"},
      {"SCRIPT", "FLUSH", "SYNC", "x"},
      {"SCRIPT", "FLUSH", "async"},
      {"EVALSHA", one, "0"},
      {"EVAL", "return 1", "0"},
      {"EVALSHA", one, "0"},
      {"SCRIPT", "FLUSH"},
      {"SCRIPT", "EXISTS", one},
      {"SCRIPT", "LOAD", "return +"},
      {"SCRIPT", "KILL"},
      {"SCRIPT", "NOSUCH"},
      {"SCRIPT"},
      {"SCRIPT", "LOAD"},
      {"EVAL", "return 1"},
      {"EVAL", "return 1", "x"},
      {"EVAL", "return 1", "-1"},
      {"EVAL", "return 1", "2", "a"},
      {"EVAL", "return {#KEYS, #ARGV}", "1", "a", "b", "c"},
      {"EVAL", "return +", "0"},
      {"EVAL_RO", "return redis.call('set', 'a', 'b')", "0"},
      {"EVAL_RO", "return redis.pcall('set', 'a', 'b')", "0"},
      {"EVAL_RO", "return redis.call('get', 'a')", "0"},
      {"EVAL", "#!lua\nreturn 1", "0"},
      {"EVAL", "#!lua flags=no-writes\nreturn redis.call('set','a','b')", "0"},
      {"EVAL", "#!lua flags=foo\nreturn 1", "0"},
      {"EVAL", "#!lua flags=allow-oom,foo\nreturn 1", "0"},
      {"EVAL", "#!lua x=1\nreturn 1", "0"},
      {"EVAL", "#!js\nreturn 1", "0"},
      {"EVAL", "#!lua", "0"},
      {"EVAL", "#!lua flags=no-writes,allow-oom\n\nreturn x", "0"},
      {"EVAL", "#!lua flags=\nreturn 1", "0"},
      {"EVAL", "# comment\nreturn 1", "0"},
  };
  for (const ScriptCommand& command : commands) Compare(command);
}

}  // namespace
}  // namespace kdb::exec
