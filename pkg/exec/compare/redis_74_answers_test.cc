// Compares answers with Redis 7.4 that the drawn commands and the comparison with 7.0 cannot reach.
#include <gmock/gmock.h>

#include "pkg/exec/compare/redis_comparison_test.h"

namespace kdb::exec {
namespace {

class Redis74AnswersTest : public RedisComparison {
 protected:
  // Compare takes a number with 17 digits for its shortest form, and this does not.
  void CompareScript(const std::string& script) {
    const Args args = {"eval", script, "0"};
    EXPECT_EQ(shard_.Run(args), Theirs(args)) << script;
  }
};

TEST_F(Redis74AnswersTest, ScriptsPrintNumbersWithTheFewestDigits) {
  for (const bool resp3 : {false, true}) {
    if (resp3) {
      redis_->Pipeline({{"HELLO", "3"}});
      shard_.set_version(resp::Version::kResp3);
    }
    for (const std::string number :
         {"0.1", "1/3", "-2.5e-9", "7", "1e17", "1e100", "1/0", "-1/0", "tonumber('-0')"}) {
      CompareScript("return {double = " + number + "}");
      CompareScript("return redis.call('echo', " + number + ")");
    }
    CompareScript("return {double = 0/0}");
    CompareScript(
        "redis.setresp(3) redis.call('zadd', 'z', '0.1', 'm') return redis.call('zscore', 'z', "
        "'m')");
  }
}

TEST_F(Redis74AnswersTest, ScriptsMayCallWait) {
  for (const std::string call : {"'wait', 0, 0", "'wait', 3, 100", "'wait', 'x', 0",
                                 "'wait', 0, -1", "'wait', 0, 'x'", "'waitaof', 0, 0, -1"}) {
    CompareScript("return redis.pcall(" + call + ")");
  }
  CompareScript("return redis.call('waitaof', 0, 1, 0)[2]");
}

TEST_F(Redis74AnswersTest, ScriptsHaveOnlyTheClockOfOs) {
  CompareScript("local t = {} for k, v in pairs(os) do t[#t + 1] = k .. type(v()) end return t");
  CompareScript("return (pcall(function() os.clock = nil end))");
  CompareScript("local t = os.clock() while os.clock() - t < 0.001 do end return 1");
}

TEST_F(Redis74AnswersTest, RangesByNameWorkWhereScoresRiseWithTheNames) {
  shard_.limits().page_bytes = 64;
  for (char name = 'b'; name < 'y'; ++name) {
    Compare({"zadd", "z", std::to_string((name - 'b') / 3), std::string(1, name)});
  }
  const Args bounds = {"-", "+", "[a", "[b", "(b", "[d", "(d", "[e", "(e", "[mm", "(x", "[x", "[z"};
  for (const std::string& min : bounds) {
    for (const std::string& max : bounds) {
      Compare({"zrange", "z", min, max, "bylex"});
      Compare({"zrevrangebylex", "z", max, min, "limit", "1", "3"});
      Compare({"zlexcount", "z", min, max});
    }
  }
  Compare({"zremrangebylex", "z", "(f", "[s"});
  Compare({"zrange", "z", "0", "-1"});
}

// Redis's nodes end at other entries than our steps do.
TEST_F(Redis74AnswersTest, ApproximateTrimmingKeepsAboutAsManyEntries) {
  for (const size_t bytes : {1, 200, 1000, 100'000}) {
    int64_t ours = 0, theirs = 0;
    const std::string key = std::to_string(bytes);
    const Args add = {"xadd", key, "maxlen", "~", "5", "*", "f", std::string(bytes, 'v')};
    for (int i = 0; i < 120; ++i) {
      shard_.Run(add);
      Theirs(add);
      ours = std::max(ours, resp::ReadReply(shard_("xlen " + key))->integer);
      theirs = std::max(theirs, resp::ReadReply(Theirs({"xlen", key}))->integer);
    }
    EXPECT_THAT(ours - theirs, ::testing::AllOf(::testing::Ge(-2), ::testing::Le(2))) << bytes;
  }
}

TEST_F(Redis74AnswersTest, ARangeOfBitsIsJudgedBeforeItsKey) {
  Compare({"set", "string", "abc"});
  Compare({"rpush", "list", "a"});
  const std::vector<Args> ranges = {{},
                                    {"0"},
                                    {"x"},
                                    {"0", "x"},
                                    {"0", "1"},
                                    {"0", "x", "y"},
                                    {"0", "1", "y"},
                                    {"-1", "-2", "y"},
                                    {"-1", "-2", "bit"},
                                    {"0", "1", "bit", "bit"}};
  for (const char* key : {"string", "list", "missing"}) {
    for (const Args& range : ranges) {
      for (Args args :
           {Args{"bitcount", key}, Args{"bitpos", key, "0"}, Args{"bitpos", key, "2"}}) {
        args.insert(args.end(), range.begin(), range.end());
        Compare(args);
      }
    }
  }
}

TEST_F(Redis74AnswersTest, EachInstanceOfCjsonHasItsOwnSettings) {
  CompareScript(
      "local a, b = cjson.new(), cjson.new() a.encode_number_precision(3) "
      "local encode = a.encode collectgarbage() "
      "return {encode(1234.5678), b.encode(1234.5678), cjson.encode(1234.5678), "
      "a.new().encode(1234.5678), a.encode_number_precision(), b.encode_number_precision()}");
  CompareScript(
      "local a = cjson.new() a.encode_sparse_array(true, 1, 1) a.decode_max_depth(1) "
      "a.encode_invalid_numbers('null') return {a.encode({[5] = 1/0}), cjson.encode({[5] = 1}), "
      "tostring(pcall(a.decode, '[[1]]')), #cjson.decode('[[1]]'), a.encode_sparse_array()}");
  // Redis keeps the settings of cjson itself, so the script puts them back.
  CompareScript(
      "cjson.encode_number_precision(3) local text = cjson.new().encode(1234.5678) "
      "cjson.encode_number_precision(14) return text");
}

}  // namespace
}  // namespace kdb::exec
