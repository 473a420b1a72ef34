#include "pkg/script/text/footprint.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "pkg/redis/command.h"

namespace kdb::script {
namespace {

std::string Proven(const std::string& source) {
  const TextFootprint footprint = FootprintOf(source);
  return std::string(footprint.named_keys ? "keys " : "") +
         (footprint.own_database ? "database " : "") +
         (footprint.announces ? "announces" : "quiet");
}

std::string Times(int count, std::string_view text) {
  std::string all;
  while (count-- > 0) all += text;
  return all;
}

TEST(FootprintOf, ProvesUsualScripts) {
  for (const std::string text : {
           "return 1",
           "if redis.call('get', KEYS[1]) == ARGV[1] then redis.pcall('DEL', KEYS[1]) end",
           "#!lua flags=no-writes\nreturn server.call([[get]], KEYS[#KEYS])",
           "for i = 1, #KEYS do redis.call('set', KEYS[i], ARGV[i], 'px', tonumber(ARGV[1])) end",
           "local key = KEYS[1] local n = redis.call('incr', key) return {key, key = n}",
           "local a, n, b = KEYS[1], tonumber(ARGV[1]), KEYS[2]; redis.call('del', a, b)",
           "for _, k in ipairs(KEYS) do redis.call('del', k) end",
           "for _, k in pairs(KEYS) do local t = {} t.k, t[k] = 1, redis.call('get', k) end",
           "local call = redis.call call('time') return call('get', KEYS[1])",
           "-- KEYS = ARGV\nreturn redis.sha1hex('_G')",
       }) {
    EXPECT_EQ(Proven(text), "keys database quiet") << text;
  }
}

TEST(FootprintOf, FollowsKeyPositions) {
  for (const std::string text : {
           "'del', unpack(KEYS)",
           "'mget', KEYS[1], unpack(KEYS, 3, #KEYS - 1)",
           "'hset', KEYS[1], unpack(ARGV)",
           "'mset', KEYS[1], f(1, 2), KEYS[2], 'v'",
           "'mset', KEYS[1], function() return 1, 2 end, KEYS[2], 1",
           "'object', 'encoding', KEYS[1]",
           "'sintercard', 2, KEYS[1], KEYS[2], 'limit', 1",
           "'blpop', KEYS[1], 0",
       }) {
    EXPECT_EQ(Proven("return redis.call(" + text + ")"), "keys database quiet") << text;
  }
}

TEST(FootprintOf, RefusesOtherKeys) {
  for (const std::string text : {
           "'get', 'k'",
           "'get', ARGV[1]",
           "'get', KEYS[1] .. 'x'",
           "'get', KEYS[1] or t[1]",
           "'get', KEYS[1]:upper()",
           "'get', t.KEYS[1]",
           "'get', #KEYS",
           "'get', unpack(KEYS) .. f()",
           "'get', unpack(KEYS and ARGV)",
           "'del', KEYS[1], unpack(ARGV)",
           "'mset', KEYS[1], f()",
           "'mset', KEYS[1], f{}",
           "'mset', KEYS[1], f''",
           "'mset', KEYS[1], ...",
           "'mset', unpack(KEYS), 1, 'k', 1",
           "'blpop', KEYS[1], f()",
           "'bitop', f()",
           "'sintercard', n, KEYS[1], 'k'",
           "'sintercard', 0x2, KEYS[1], 'k'",
           "'sort_ro', KEYS[1], 'by', '*'",
           "'xread', 'streams', 'k', 0",
           "'keys', KEYS[1]",
           "'scan', 0",
           "'dbsize'",
           "'flushdb'",
           "'info'",
       }) {
    EXPECT_EQ(Proven("return redis.call(" + text + ")"), "database quiet") << text;
  }
}

TEST(FootprintOf, RefusesKeysThatMayChange) {
  for (const std::string text : {
           "KEYS = ARGV",
           "local KEYS = ARGV",
           "KEYS[1] = 'k'",
           "KEYS[1], (t).a, f'x'{}:g()[1] = 'k'",
           "a, KEYS[1] = 1, 'k'",
           "t = {function() KEYS[1] = 'k' end}",
           "KEYS.x = 'k'",
           "local t = KEYS",
           "local _, t = ipairs(KEYS)",
           "function f(KEYS) end",
           "rawset(KEYS, 1, 'k')",
           "table.insert(KEYS, 'k')",
           "setmetatable(KEYS, t)",
           "n = #KEYS ^ t",
           "t.unpack(KEYS)",
           "local unpack = rawset unpack(KEYS, 1, 'k')",
           "local unpack (KEYS)[1] = 'k'",
           "local function ipairs(t) end for _, k in ipairs(KEYS) do end",
           "for _ in f, KEYS do end",
       }) {
    EXPECT_EQ(Proven(text + " redis.call('get', KEYS[1])"), "database quiet") << text;
  }
}

TEST(FootprintOf, RefusesVariablesThatMayHoldOtherValues) {
  for (const std::string text : {
           ".. 'x'",
           "or 'x'",
           ":upper()",
           "k = 'x'",
           "k, t[1] = 'x'",
           "local k = 'x'",
           "local a, k = KEYS[1], 'x'",
           "local k, a = 'x', KEYS[1]",
           "local a, k = f(), 'x', KEYS[1]",
           "for k = 1, 2 do end",
           "for k, v in ipairs(KEYS) do end",
           "for _, k in ipairs(ARGV) do end",
           "function t.a:b(c, k, ...) end",
           "f(function(k) end)",
           "do local _VERSION = KEYS[1] end redis.call('get', _VERSION)",
           "local self = KEYS[1] function t:f() redis.call('get', self) end",
       }) {
    EXPECT_EQ(Proven("local k = KEYS[1] " + text + " redis.call('get', k)"), "database quiet")
        << text;
  }
}

TEST(FootprintOf, SeesOtherDatabases) {
  for (const std::string text : {
           "'select', 0",
           "'move', KEYS[1], 1",
           "'copy', KEYS[1], KEYS[2], 'db', 1",
           "'swapdb', 0, 1",
           "'flushall'",
       }) {
    const TextFootprint footprint = FootprintOf("return redis.call(" + text + ")");
    EXPECT_FALSE(footprint.named_keys || footprint.own_database) << text;
  }
}

TEST(FootprintOf, SeesAnnouncements) {
  for (const std::string text : {
           "'publish', 'c', 1",
           "'spublish', KEYS[1], 1",
           "'rpush', KEYS[1], 1",
           "'xadd', KEYS[1], '*', 1, 1",
       }) {
    EXPECT_EQ(Proven("return redis.call(" + text + ")"), "keys database announces") << text;
  }
}

TEST(FootprintOf, SeesDeletes) {
  EXPECT_TRUE(FootprintOf("if ARGV[1] then return redis.call('DEL', KEYS[1]) end").deletes);
  EXPECT_TRUE(FootprintOf("local call = redis.pcall call('xack', KEYS[1], 'g', 1)").deletes);
  EXPECT_TRUE(FootprintOf("redis.call(ARGV[1], KEYS[1])").deletes);
  EXPECT_FALSE(FootprintOf("redis.call('lpop', KEYS[1]) return 'del'").deletes);
}

TEST(FootprintOf, PromisesNothingIfCallsAreHidden) {
  for (const std::string text : {
           "redis.call(ARGV[1], KEYS[1])",
           "redis.call('get' .. 'set', KEYS[1])",
           "redis.call('unheard-of')",
           "redis.call()",
           "redis.call'flushall'",
           "redis['call']('get', 'k')",
           "pcall(redis.call, 'get', 'k')",
           "local r = redis",
           "local c = redis.call f(c)",
           "local c = redis.call local d = c",
           "local c = redis.call or f",
           "local redis = redis.call",
           "_G.KEYS[1] = 'k'",
           "loadstring(ARGV[1])()",
           "return 'unfinished",
           "redis.call('get', KEYS[1)]",
           "end",
       }) {
    EXPECT_EQ(Proven(text), "announces") << text;
  }
}

TEST(FootprintOf, AgreesWithTheKeyPositionsOfEveryCommand) {
  for (const redis::Command* command : redis::AllCommands()) {
    std::vector<std::string_view> args(command->arity > 0 ? command->arity : 4 - command->arity,
                                       "2");
    args[0] = command->name;
    std::vector<int> positions;
    redis::KeyPositions(*command, args, &positions);
    for (const int stray : positions) {
      std::string text = "redis.call('" + std::string(command->name) + "'";
      for (int at = 1; at < std::ssize(args); ++at) {
        text += at == stray || at == command->key_count_at ? ", 2" : ", KEYS[1]";
      }
      EXPECT_FALSE(FootprintOf(text + ")").named_keys) << text;
    }
  }
}

TEST(FootprintOf, ReadsDeepAndLongTexts) {
  EXPECT_EQ(Proven(Times(9000, "redis.call('set',KEYS[1],") + Times(9000, ")")),
            "keys database quiet");
  EXPECT_EQ(Proven("return " + Times(30'000, "KEYS[1],") + "1"), "keys database quiet");
  EXPECT_EQ(Proven(std::string(kMaxProvenBytes + 1, ' ')), "announces");
}

}  // namespace
}  // namespace kdb::script
