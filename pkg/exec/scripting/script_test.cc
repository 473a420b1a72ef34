// Scripts on a shard: what others than Redis's own server cannot show.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "pkg/base/sha1.h"
#include "pkg/exec/compare/script_generator_test.h"
#include "pkg/exec/scripting/script_store.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

using Command = std::vector<std::string>;

Command Eval(const std::string& script, const std::vector<std::string>& keys = {},
             const std::vector<std::string>& arguments = {}) {
  Command command = {"EVAL", script, std::to_string(keys.size())};
  command.insert(command.end(), keys.begin(), keys.end());
  command.insert(command.end(), arguments.begin(), arguments.end());
  return command;
}

std::map<std::string, std::string> Contents(TestShard& shard) {
  std::map<std::string, std::string> contents;
  const auto it = shard.engine().NewIterator("", "");
  for (it->SeekToFirst(); it->Valid(); it->Next()) contents.emplace(it->key(), it->value());
  return contents;
}

class ScriptTest : public ::testing::Test {
 protected:
  std::string Run(const Command& command) { return shard_.Run(command); }

  TestShard shard_{storage::NewMemoryEngine()};
};

// What redis-py's Lock and its like send.
TEST_F(ScriptTest, LocksAreReleasedAndExtendedByTheirOwner) {
  const std::string release =
      "local token = redis.call('get', KEYS[1])\n"
      "if not token or token ~= ARGV[1] then return 0 end\n"
      "redis.call('del', KEYS[1]) return 1";
  const std::string extend =
      "local token = redis.call('get', KEYS[1])\n"
      "if not token or token ~= ARGV[1] then return 0 end\n"
      "local expiration = redis.call('pttl', KEYS[1])\n"
      "if not expiration then expiration = 0 end\n"
      "if expiration < 0 then return 0 end\n"
      "local newttl = ARGV[2]\n"
      "if ARGV[3] == '0' then newttl = ARGV[2] + expiration end\n"
      "redis.call('pexpire', KEYS[1], newttl) return 1";
  EXPECT_EQ(Run({"SET", "lock", "mine", "NX", "PX", "1000"}), "+OK\r\n");
  EXPECT_EQ(Run(Eval(extend, {"lock"}, {"other", "5000", "0"})), ":0\r\n");
  EXPECT_EQ(Run(Eval(extend, {"lock"}, {"mine", "5000", "0"})), ":1\r\n");
  EXPECT_EQ(Run({"PTTL", "lock"}), ":6000\r\n");
  EXPECT_EQ(Run(Eval(release, {"lock"}, {"other"})), ":0\r\n");
  EXPECT_EQ(Run(Eval(release, {"lock"}, {"mine"})), ":1\r\n");
  EXPECT_EQ(Run({"EXISTS", "lock"}), ":0\r\n");
  shard_.CheckInvariants();
}

// Two windows of one minute; the older one counts by what is left of it.
TEST_F(ScriptTest, RateLimiterSeesLogTime) {
  const std::string limiter =
      "local now = tonumber(redis.call('time')[1])\n"
      "local window = math.floor(now / 60)\n"
      "local current = KEYS[1] .. window\n"
      "local previous = tonumber(redis.call('get', KEYS[1] .. (window - 1)) or 0)\n"
      "local weight = 1 - (now % 60) / 60\n"
      "local used = previous * weight + tonumber(redis.call('get', current) or 0)\n"
      "if used >= tonumber(ARGV[1]) then return 0 end\n"
      "redis.call('incr', current) redis.call('expire', current, 120) return 1";
  auto allowed = [&](int requests) {
    int count = 0;
    for (int i = 0; i < requests; ++i) count += Run(Eval(limiter, {"{u}"}, {"10"})) == ":1\r\n";
    return count;
  };
  shard_.set_now_ms(60'000 * 1000);
  EXPECT_EQ(allowed(15), 10);
  shard_.set_now_ms(60'000 * 1001);
  EXPECT_EQ(allowed(5), 0);
  shard_.set_now_ms(60'000 * 1001 + 30'000);
  EXPECT_EQ(allowed(15), 5);
  EXPECT_EQ(Run(Eval("return redis.call('time')")), "*2\r\n$5\r\n60090\r\n$2\r\n15\r\n");
}

// Replicas run other reads, restart at other times, and reuse interpreters differently.
TEST_F(ScriptTest, ReplicasWithDifferentPastsComeToTheSameBytes) {
  TestShard other(storage::NewMemoryEngine());
  ScriptGenerator scripts(3), noise(4);
  for (int i = 0; i < 200; ++i) {
    const std::string program = scripts.Next();
    const std::string store =
        "local r = (function() " + program +
        "\nend)() r[#r + 1] = tostring({}) r[#r + 1] = tostring(math.random()) "
        "r[#r + 1] = collectgarbage('count') redis.call('set', KEYS[1], table.concat(r, '\\n')) "
        "return r";
    other.Read({"EVAL_RO", noise.Next(), "0"});
    if (i % 50 == 0) other.RestartScripts();
    const Command command = Eval(store, {"k" + std::to_string(i)});
    ASSERT_EQ(Run(command), other.Run(command)) << store;
  }
  EXPECT_EQ(Contents(shard_), Contents(other));
}

TEST_F(ScriptTest, KeysOfOtherGroupsAreRefused) {
  shard_.owned().reset(shard::SlotOf("far"));
  EXPECT_EQ(Run(Eval("return redis.pcall('get', 'far')")),
            "-ERR Script attempted to access a non local key in a cluster node: it belongs to "
            "another shard group; nothing was written. Give the keys the same {hash tag}, or use "
            "one of the databases 1 to 15\r\n");
  EXPECT_EQ(Run(Eval("return redis.call('get', 'near')")), "$-1\r\n");
}

TEST_F(ScriptTest, InternalCommandsAreUnknown) {
  EXPECT_EQ(Run(Eval("return redis.pcall('kdb.keyspace')")),
            "-ERR Unknown Redis command called from script\r\n");
}

TEST_F(ScriptTest, WritesBeforeAnErrorStay) {
  Run(Eval("redis.call('set', 'a', 1) error('no')"));
  EXPECT_EQ(Run({"GET", "a"}), "$1\r\n1\r\n");
}

TEST_F(ScriptTest, CommandsCostSteps) {
  for (int i = 0; i < 2000; ++i) Run({"SET", "k" + std::to_string(i), "v"});
  for (const char* endless :
       {"while true do redis.pcall('get', 'k1') end", "while true do redis.pcall('keys', '*') end",
        "while true do redis.pcall('scan', 0, 'count', 10000) end",
        "while true do pcall(redis.call, 'nosuch') end"}) {
    EXPECT_THAT(Run(Eval(endless)), ::testing::StartsWith("-ERR the script was stopped: "))
        << endless;
  }
}

TEST_F(ScriptTest, LongArgumentsCostSteps) {
  const char* script =
      "local s = ('x'):rep(1e6) local t = os.clock() redis.call('exists', s) "
      "local u = os.clock() for i = 1, 1e5 do end return u - t > os.clock() - u";
  EXPECT_EQ(Run(Eval(script)), ":1\r\n") << "the call costs more than the loop";
}

TEST_F(ScriptTest, WritesOfOneScriptAreBounded) {
  EXPECT_THAT(Run(Eval("local v = string.rep('x', 16 * 1024 * 1024 - 1) for i = 1, 100 do "
                       "redis.call('set', i, v) end")),
              ::testing::StartsWith("-ERR the script was stopped: it writes more than 128 MiB"));
}

TEST_F(ScriptTest, ReadersRunScriptsThatOnlyRead) {
  Run({"SET", "a", "1"});
  EXPECT_EQ(shard_.Read({"EVAL_RO", "return redis.call('get', KEYS[1])", "1", "a"}), "$1\r\n1\r\n");
  EXPECT_EQ(shard_.Read({"EVAL", "return 1", "0"}), "-ERR a write command was sent as a read\r\n");
  const std::string digest = Sha1Hex("return 7");
  EXPECT_THAT(shard_.Read({"EVALSHA_RO", digest, "0"}), ::testing::StartsWith("-NOSCRIPT"));
  Run({"SCRIPT", "LOAD", "return 7"});
  EXPECT_EQ(shard_.Read({"EVALSHA_RO", digest, "0"}), ":7\r\n");
}

TEST_F(ScriptTest, ScriptsOutliveFlushallAndRestarts) {
  const std::string digest = Sha1Hex("return 7");
  Run({"SCRIPT", "LOAD", "return 7"});
  Run({"FLUSHALL"});
  shard_.RestartScripts();
  EXPECT_EQ(Run({"EVALSHA", digest, "0"}), ":7\r\n");
}

TEST_F(ScriptTest, NewScriptsPushOutOldOnesButNotThoseThatWereLoaded) {
  auto text = [](uint64_t i) { return "return " + std::to_string(i); };
  auto known = [&](uint64_t i) {
    return Run({"EVALSHA", Sha1Hex(text(i)), "0"}) == ":" + std::to_string(i) + "\r\n";
  };
  for (uint64_t i = 0; i < kMaxEvaluatedScripts; ++i) Run(Eval(text(i)));
  Run({"SCRIPT", "LOAD", text(0)});
  Run({"SCRIPT", "LOAD", text(5)});
  for (uint64_t i = 0; i < 6; ++i) Run(Eval(text(kMaxEvaluatedScripts + i)));
  EXPECT_TRUE(known(0));
  EXPECT_TRUE(known(5));
  for (uint64_t i : {1, 2, 3, 4}) EXPECT_FALSE(known(i)) << i;
  EXPECT_TRUE(known(6));
  EXPECT_TRUE(known(kMaxEvaluatedScripts + 5));
  Run({"SCRIPT", "FLUSH"});
  EXPECT_FALSE(known(0));
  Run(Eval(text(1)));
  EXPECT_TRUE(known(1));
}

TEST_F(ScriptTest, LongScriptsAreRefused) {
  const std::string text = "return 1" + std::string(script::kMaxSourceBytes, ' ');
  EXPECT_EQ(Run(Eval(text)),
            "-ERR the script is longer than 1024 KiB; pass its data as arguments\r\n");
}

}  // namespace
}  // namespace kdb::exec
