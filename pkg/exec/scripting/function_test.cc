// Functions: the comparison with Redis 7.4, and the rules that only we have.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "pkg/base/coding.h"
#include "pkg/base/crc64.h"
#include "pkg/exec/compare/redis_comparison_test.h"
#include "pkg/exec/growth.h"
#include "pkg/exec/scripting/library_set.h"
#include "pkg/redis/reference_exceptions_test.h"

namespace kdb::exec {
namespace {

using ::testing::HasSubstr;

std::string LibraryCode(std::string_view name, std::string_view body) {
  return fmt::format("#!lua name={}\n{}", name, body);
}

// A library with one function, which runs `body`.
std::string OneFunction(std::string_view library, std::string_view name, std::string_view body) {
  return LibraryCode(
      library,
      fmt::format("redis.register_function('{}', function(keys, args) {} end)", name, body));
}

std::string BulkText(const std::string& reply) { return std::string(resp::ReadReply(reply)->text); }

constexpr std::string_view kManyFunctions = R"(
local register, early = redis.register_function, redis
local function twice(text) return text .. text end
register{function_name = 'echo', callback = function(keys, args) return {keys, args} end,
         description = 'Returns all', flags = {'allow-cross-slot-keys', 'NO-WRITES', 'allow-oom'}}
register{function_name = 'sneak', flags = {'no-writes'},
         callback = function(keys) return redis.call('del', keys[1]) end}
register('Store', function(keys, args) return redis.call('set', keys[1], twice(args[1])) end)
register('json', function(keys) return cjson.encode({redis.call('get', keys[1]), math.floor(2.5)}) end)
register('raises', function() error('no') end)
register('halfway', function(keys) redis.call('set', keys[1], 'x') redis.call('incr', keys[1]) end)
register('late', function() register('x', function() end) end)
register('later', function() redis.register_function('x', function() end) end)
register('old_keys', function() return KEYS end)
register('global', function() x = 1 end)
register('early', function() return early.call('ping') end)
register('nested', function() return redis.call('fcall', 'echo', 0) end)
register('map', function() return {map = {a = true}} end)
register('garbage', function() for i = 1, 1e5 do local _ = {i} end collectgarbage() return twice('a') end)
)";

class FunctionComparison : public RedisComparison {
 protected:
  // Redis lists libraries and functions in no order.
  std::string Canonical(const Args& args, const resp::Reply& reply) override {
    return Describe(reply, /*sorted=*/args[0] == "function" && args[1] == "list");
  }
  void LoadBody(std::string_view body) {
    Compare({"function", "load", "replace", LibraryCode("lib", body)});
  }
};

TEST_F(FunctionComparison, RowsAreAsCommandInfoSays) {
  for (const char* name : {"fcall", "fcall_ro", "asking", "readonly", "readwrite"})
    CompareRow(name);
  for (const char* container : {"function", "cluster"}) {
    for (const redis::Command& row : redis::FindCommand(container)->subcommands) {
      const bool is_newer = std::ranges::any_of(
          redis::kNotInRedis, [&](const auto& newer) { return newer.name == row.name; });
      if (!is_newer) CompareRow(row.name);
    }
  }
}

TEST_F(FunctionComparison, TheFirstLineIsChecked) {
  for (const char* line : {"x", "#!lua", "#!lua name=a name=b", "#!lua foo=1", "#!js name=a",
                           "#!js name=a-b", "#!lua name=", "#! name=a", "#!lua name=\"a b",
                           "#!LUA NAME=a", "#!lua name=a", "#!lua name=A", "#!lua\tname=\"q\"\r"}) {
    Compare({"function", "load", line});
    Compare({"function", "load", fmt::format("{}\nredis.register_function('f', redis.log)", line)});
  }
  Compare({"function", "load", "replace"});
  Compare({"function", "load", "other", "x"});
}

TEST_F(FunctionComparison, TheTopLevelCanOnlyRegister) {
  for (const char* body : {"", "foo bar", "local a = nil + 1", "a = 1", "redis.x = 1",
                           "local a = ('x'):upper()", "redis.log(redis.LOG_DEBUG, 'x')"}) {
    LoadBody(body);
  }
  for (const char* name : {"string", "math", "type", "pcall", "getmetatable", "_G", "KEYS",
                           "redis.call", "redis.setresp", "redis.REDIS_VERSION"}) {
    LoadBody(fmt::format("local a = {}", name));
  }
}

TEST_F(FunctionComparison, RegistrationsAreChecked) {
  Compare({"function", "load", OneFunction("other", "Taken", "")});
  for (const char* arguments : {"()",
                                "(1)",
                                "(1, 2, 3)",
                                "({}, f)",
                                "('a', 2)",
                                "(1, f)",
                                "('a-', f)",
                                "('', f)",
                                "('taken', f)",
                                "('a', f) redis.register_function('a', f)",
                                "{}",
                                "{1}",
                                "{[f] = 1}",
                                "{function_name = {}}",
                                "{function_name = 'a'}",
                                "{callback = 1}",
                                "{callback = f}",
                                "{description = {}}",
                                "{flags = 1}",
                                "{flags = {1}}",
                                "{flags = {'x'}}",
                                "{foo = 1}",
                                "{FUNCTION_NAME = 'a', callback = f, description = ''}"}) {
    LoadBody(fmt::format("local function f() end redis.register_function{}", arguments));
    Compare({"function", "list"});
  }
}

TEST_F(FunctionComparison, CallsAndListsAreTheSame) {
  LoadBody(kManyFunctions);
  Compare({"function", "load", OneFunction("other", "one", "return 1")});
  for (const resp::Version version : {resp::Version::kResp2, resp::Version::kResp3}) {
    redis_->Pipeline({{"HELLO", std::to_string(static_cast<int>(version))}});
    shard_.set_version(version);
    for (const char* name :
         {"echo", "sneak", "STORE", "json", "raises", "halfway", "json", "late", "later",
          "old_keys", "global", "early", "nested", "map", "garbage", "none"}) {
      Compare({"fcall", name, "1", "k", "v"});
      Compare({"fcall_ro", name, "1", "k", "v"});
    }
    for (const char* count : {"x", "-1", "0", "2"}) Compare({"fcall", "echo", count, "k"});
    for (const Args& args : std::vector<Args>{{"function", "list"},
                                              {"function", "list", "withcode", "libraryname", "L*"},
                                              {"function", "list", "libraryname"},
                                              {"function", "list", "withcode", "withcode"},
                                              {"function", "stats"},
                                              {"function", "kill"}}) {
      Compare(args);
    }
  }
}

TEST_F(FunctionComparison, LibrariesAreReplacedAndDeleted) {
  for (const Args& args :
       std::vector<Args>{{"function", "load", OneFunction("a", "f", "return 1")},
                         {"flushall"},
                         {"script", "flush"},
                         {"function", "load", OneFunction("a", "f", "return 2")},
                         {"function", "load", "replace", OneFunction("a", "f", "return return")},
                         {"function", "load", "replace", OneFunction("a", "f", "return 3")},
                         {"function", "load", "replace", OneFunction("a", "g", "return 4")},
                         {"function", "load", OneFunction("b", "f", "return 5")},
                         {"function", "delete", "A"},
                         {"function", "delete", "a"},
                         {"function", "flush", "now"},
                         {"function", "flush", "sync", "now"},
                         {"function", "flush", "async"}}) {
    Compare(args);
    Compare({"fcall", "f", "0"});
    Compare({"fcall", "g", "0"});
    Compare({"function", "stats"});
  }
}

TEST_F(FunctionComparison, EachRestoresTheDumpOfTheOther) {
  LoadBody(kManyFunctions);  // Redis compresses it
  Compare({"function", "load", OneFunction("other", "one", "return 1")});
  const std::string ours = BulkText(shard_("function dump"));
  const std::string theirs = BulkText(Theirs({"function", "dump"}));
  for (const std::string& payload : {ours, theirs}) {
    for (const char* policy : {"append", "replace", "flush", "never"}) {
      for (const char* present : {"other", "third"}) {
        for (const char* function : {"one", "two"}) {
          Compare({"function", "flush"});
          Compare({"function", "load", OneFunction(present, function, "return 2")});
          Compare({"function", "restore", payload, policy});
          Compare({"function", "list", "withcode"});
        }
      }
    }
  }
  Compare({"set", "k", "v"});
  Compare({"function", "restore", BulkText(shard_("dump k"))});
  Compare({"function", "restore", ours.substr(1)});
  Compare({"function", "restore", ""});
  Compare({"function", "restore", ours, "flush", "now"});
}

class FunctionTest : public ::testing::Test {
 protected:
  std::string Load(const std::string& code) {
    return shard_.Run({"function", "load", "replace", code});
  }
  std::string Libraries() { return BulkText(shard_("kdb.functions")); }

  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(FunctionTest, NoStateSurvivesACall) {
  Load(LibraryCode("a",
                   "local n = 0 redis.register_function('f', function() n = n + 1 return n end)"));
  EXPECT_EQ(shard_("fcall f 0"), ":1\r\n");
  EXPECT_EQ(shard_("fcall f 0"), ":1\r\n");
}

TEST_F(FunctionTest, NamesThatDifferOnlyInCaseAreRefused) {
  EXPECT_EQ(Load(OneFunction("a", "f", "") + " redis.register_function('F', redis.log)"),
            "-ERR Function F already exists\r\n");
}

TEST_F(FunctionTest, TheLimitsOfScriptsHold) {
  shard_.max_op_bytes() = 1 << 20;
  const char* const grows = "local s = 'x' while true do s = s .. s end";
  EXPECT_THAT(Load(LibraryCode("a", grows)),
              HasSubstr("registering functions: ERR the script was"));
  EXPECT_THAT(Load(LibraryCode("a", std::string(1 << 20, ' '))), HasSubstr("longer than 1024 KiB"));
  Load(OneFunction("a", "f", grows));
  EXPECT_THAT(shard_("fcall f 0"), HasSubstr("the script was stopped"));
}

TEST_F(FunctionTest, AllLibrariesTogetherAreBounded) {
  auto described = [](std::string_view name) {
    return LibraryCode(name,
                       fmt::format("redis.register_function{{function_name = '{}', callback = "
                                   "redis.log, description = ('x'):rep(3e6)}}",
                                   name));
  };
  EXPECT_EQ(Load(described("a")), "$1\r\na\r\n");
  EXPECT_THAT(Load(described("b")), HasSubstr("may have 4 MiB"));
  EXPECT_THAT(
      Load(LibraryCode("b", "for i = 1, 10000 do redis.register_function(i, redis.log) end")),
      HasSubstr("10000 functions"));
  EXPECT_THAT(shard_("function stats"), HasSubstr("libraries_count\r\n:1\r\n"));
}

TEST_F(FunctionTest, MatchingALongPatternCostsSteps) {
  Load(OneFunction(std::string(1000, 'a'), "f", ""));
  shard_.set_max_work(100'000);
  EXPECT_THAT(shard_("function list libraryname *" + std::string(500, 'a') + "b"),
              HasSubstr("steps"));
}

TEST_F(FunctionTest, ADamagedPayloadWithARightChecksumChangesNothing) {
  Load(OneFunction("a", "f", "return 1"));
  const std::string dump = BulkText(shard_("function dump")), before = Libraries();
  const std::string body = dump.substr(0, dump.size() - 10);
  std::vector<std::string> bodies = {body + body, body + "\xF5\x80\x7F\xFF\xFF\xFF",
                                     "\xF5\xC3\x01\x80\x7F\xFF\xFF\xFFx", "\xF5\xC0\x01"};
  for (size_t size = 1; size < body.size(); ++size) bodies.push_back(body.substr(0, size));
  for (std::string& payload : bodies) {
    AppendLittle(payload, uint16_t{10});
    AppendLittle(payload, Crc64(payload));
    EXPECT_THAT(shard_.Run({"function", "restore", payload, "flush"}),
                ::testing::StartsWith("-ERR"));
  }
  EXPECT_EQ(Libraries(), before);
}

TEST_F(FunctionTest, AGroupKeepsTheNewestCopy) {
  TestShard other(storage::NewMemoryEngine());
  other.owned().reset(0);
  EXPECT_THAT(other("function flush"), HasSubstr("only the owner of slot 0"));
  Load(OneFunction("a", "f", "return 1"));
  const std::string older = Libraries();
  Load(OneFunction("a", "g", "return 2"));
  for (const std::string& copy : {older, Libraries(), older}) {
    EXPECT_EQ(other.Run({"kdb.setfunctions", copy}), "+OK\r\n");
  }
  EXPECT_EQ(other("fcall g 0"), ":2\r\n");
  EXPECT_EQ(other("fcall f 0"), "-ERR Function not found\r\n");
  EXPECT_EQ(other("kdb.functionstamp"), shard_("kdb.functionstamp"));
  EXPECT_THAT(other.Run({"kdb.setfunctions", older + "x"}), HasSubstr("malformed"));
}

// This happens when the owner of slot 0 is recovered from an older state.
TEST_F(FunctionTest, GroupsAgreeEvenIfTwoSetsHaveTheSameVersion) {
  TestShard other(storage::NewMemoryEngine());
  Load(OneFunction("a", "f", "return 1"));
  other.Run({"function", "load", OneFunction("a", "f", "return 2")});
  const std::string ours = Libraries(), theirs = BulkText(other("kdb.functions"));
  ASSERT_EQ(DecodeLibrarySet(ours)->version, DecodeLibrarySet(theirs)->version);
  other.Run({"kdb.setfunctions", ours});
  shard_.Run({"kdb.setfunctions", theirs});
  EXPECT_EQ(other("fcall f 0"), shard_("fcall f 0"));
}

TEST_F(FunctionTest, OnFullDisksOnlyFunctionsThatNeedNoRoomRun) {
  Load(OneFunction("a", "frees", "redis.call('del', keys[1])"));
  Load(OneFunction("b", "fills", "redis.call('set', keys[1], 1)") +
       " redis.register_function{function_name = 'reads', callback = redis.log, flags = "
       "{'no-writes'}}");
  auto may_grow = [this](std::string_view name) {
    const std::vector<std::string_view> args = {"fcall", name, "0"};
    return MayGrow(*redis::FindCommand("fcall"), args, shard_.engine());
  };
  EXPECT_FALSE(may_grow("frees"));
  EXPECT_FALSE(may_grow("reads"));
  EXPECT_TRUE(may_grow("fills"));
}

}  // namespace
}  // namespace kdb::exec
