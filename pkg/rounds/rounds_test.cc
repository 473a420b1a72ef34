// Ops across groups without faults: results, cost and limits.
#include "pkg/base/sha1.h"
#include "pkg/rounds/locking_fixture_test.h"

namespace kdb::rounds {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

TEST_F(RoundsTest, ATransactionSpansThreeGroups) {
  EXPECT_EQ(Await(SendTransaction({{"SET", a_, "1"}, {"INCR", b_}, {"RPUSH", c_, "x", "y"}})),
            "*3 +OK :1 :2");
  EXPECT_EQ(Call({"MGET", a_, b_}), "*2 $1 1 $1 1");
  EXPECT_EQ(Call({"DBSIZE"}), ":3");
  ExpectNothingOpen();
}

TEST_F(RoundsTest, TwoGroupsTakeThreeEntriesAndAForget) {
  Call({"SET", a_, "1"});
  WarmUp();
  const uint64_t lender = group(1).entries, home = group(2).entries, other = group(3).entries;
  EXPECT_EQ(Call({"RENAME", a_, b_}), "+OK");
  EXPECT_TRUE(group(1).Book().loans.empty()) << "the reply follows the return";
  ExpectNothingOpen();
  EXPECT_EQ(group(1).entries - lender, 2);
  EXPECT_EQ(group(2).entries - home, 2);
  EXPECT_EQ(group(3).entries, other);
}

TEST_F(RoundsTest, ClientsOnAHotKeyShareARound) {
  WarmUp();
  const double before = proxy_->rounds.committed.Value();
  std::vector<std::string*> replies;
  for (int i = 0; i < 50; ++i) {
    replies.push_back(&SendTransaction({{"INCR", a_}, {"INCR", KeyAt(2 + i % 2, i)}}));
  }
  for (int i = 0; i < 50; ++i)
    EXPECT_EQ(Await(*replies[i]), "*2 :" + std::to_string(i + 1) + " :1");
  EXPECT_EQ(proxy_->rounds.committed.Value() - before, 1);
}

TEST_F(RoundsTest, AScriptFindsTheKeysThatItDoesNotDeclare) {
  for (int i = 0; i < 30; ++i) {
    Call({"SET", KeyAt(1 + i % 3, 10 + i), "job"});
    Call({"RPUSH", a_, KeyAt(1 + i % 3, 10 + i)});
  }
  const std::string empty =
      "local n = 0 while true do local id = redis.call('lpop', KEYS[1]) "
      "if not id then return n end n = n + redis.call('del', id) end";
  EXPECT_EQ(Call({"EVAL", empty, "1", a_}), ":30");
  EXPECT_EQ(Call({"DBSIZE"}), ":0");
  EXPECT_EQ(proxy_->rounds.misses.Value(), 1) << "one run finds all of them";
  ExpectNothingOpen();
}

TEST_F(RoundsTest, AKeyAboveTheHomeMovesTheOpToTheHighestGroup) {
  Call({"SET", c_, "far"});
  EXPECT_EQ(Call({"EVAL", "return redis.call('get', ARGV[1])", "2", a_, b_, c_}), "$3 far");
  EXPECT_EQ(proxy_->rounds.restarted.Value(), 1);
  ExpectNothingOpen();
}

TEST_F(RoundsTest, AReadOnlyScriptAndASortStrayToo) {
  Call({"SET", b_, "there"});
  EXPECT_EQ(Call({"EVAL_RO", "return redis.call('get', ARGV[1])", "1", a_, b_}), "$5 there");
  Call({"RPUSH", a_, b_.substr(1)});
  EXPECT_EQ(Call({"SORT", a_, "GET", "k*"}), "*1 $5 there");
}

TEST_F(RoundsTest, AHomeThatLacksAScriptGetsItsText) {
  const std::string text = "return redis.call('incr', KEYS[#KEYS])";
  EXPECT_EQ(Call({"EVAL", text, "1", a_}), ":1");
  EXPECT_EQ(Call({"EVALSHA", Sha1Hex(text), "2", b_, a_}), ":2");
}

TEST_F(RoundsTest, ALargeValueTakesFewRuns) {
  Words push{"RPUSH", a_};
  for (int i = 0; i < 5000; ++i) push.push_back(std::string(100, 'x') + std::to_string(i));
  Call(push);
  EXPECT_EQ(Call({"LMOVE", a_, b_, "LEFT", "LEFT"}), "$101 " + push[2]);
  EXPECT_EQ(proxy_->rounds.misses.Value(), 0) << "a loan brings both ends";
  EXPECT_EQ(Call({"RENAME", a_, c_}), "+OK");
  EXPECT_LT(proxy_->rounds.misses.Value(), 25) << "for 600 pages";
  EXPECT_EQ(Call({"LINDEX", c_, "2500"}), "$104 " + push[2503]);
  ExpectNothingOpen();
}

// Only the records of lenders travel, so the large values must not be at the home.
class LargeRoundTest : public LockingTest {};
INSTANTIATE_TEST_SUITE_P(Locks, LargeRoundTest, ::testing::ValuesIn(kLockingCases), NameOfCase);

TEST_P(LargeRoundTest, OnlyTheOpThatIsTooLargeFails) {
  WarmUp();
  for (const std::string& key : {first_.key, first_.other_key, second_.other_key}) {
    ASSERT_EQ(Call({"SETRANGE", key, "12000000", "x"}), ":12000001");
  }
  const std::string& large = Together({{"INCR", third_.key},
                                       {"BITCOUNT", first_.key},
                                       {"BITCOUNT", first_.other_key},
                                       {"BITCOUNT", second_.other_key}});
  const std::string& small = Increment({second_.key, third_.key});
  EXPECT_THAT(Await(large), HasSubstr("at most 32 MiB"));
  EXPECT_EQ(Await(small), "*2 :1 :1");
  ExpectNothingOpen();
}

TEST_P(LargeRoundTest, LargeRoundsTakeTurnsInTheProxysMemory) {
  WarmUp();
  for (const std::string& key : {first_.key, first_.other_key}) {
    Call({"SETRANGE", key, "3000000", "x"});
  }
  const std::string& one = Together({{"COPY", first_.key, second_.key}});
  const std::string& other = Together({{"COPY", first_.other_key, third_.key}});
  EXPECT_EQ(Await(one), "*1 :1");
  EXPECT_EQ(Await(other), "*1 :1");
  EXPECT_GT(proxy_->rounds.restarted.Value(), 0);
  ExpectNothingOpen();
}

// A guess follows every fourth miss. Here each family has only four keys, so no guess helps.
TEST_F(RoundsTest, AScriptThatKeepsNamingNewKeysFails) {
  auto link = [this](int i) {
    return static_cast<char>('A' + i / 4) + (":{" + a_ + "}:") + std::to_string(i % 4);
  };
  for (int i = 0; i < 120; ++i) Call({"SET", link(i), link(i + 1)});
  const std::string chase =
      "redis.call('set', KEYS[1], 1) local key = ARGV[1] "
      "while key do key = redis.call('get', key) end return 0";
  EXPECT_THAT(Call({"EVAL", chase, "1", c_, link(0)}), HasSubstr("after 100 tries"));
  EXPECT_EQ(Call({"EXISTS", c_}), ":0");
  ExpectNothingOpen();
}

TEST_F(RoundsTest, AScriptMayMakeKeysFromTheTime) {
  const std::string script =
      "local id = redis.call('xadd', KEYS[1], '*', 'f', 'v') .. redis.call('time')[2] "
      "for i = 1, 20 do redis.call('set', i .. ':' .. id, 1) end return redis.call('xlen', "
      "KEYS[1])";
  EXPECT_EQ(Call({"EVAL", script, "1", a_}), ":1");
  EXPECT_EQ(Call({"DBSIZE"}), ":21");
  ExpectNothingOpen();
}

TEST_F(RoundsTest, TimeGoesOnForARunWithoutAllSlots) {
  Call({"SET", b_, "1"});
  WarmUp();
  Call({"SET", c_, "1", "PX", "1000"});
  // The key expires between the first run, which holds a slot of the home, and the second.
  group(3).answers = [this](std::string_view) {
    if (!group(3).Book().loans.empty()) group(3).ahead_ms = 500;
    return true;
  };
  loop_.RunFor(std::chrono::milliseconds(600));
  const std::string script =
      "if redis.call('get', ARGV[1]) then return redis.call('exists', ARGV[2]) end";
  EXPECT_EQ(Call({"EVAL", script, "2", a_, KeyAt(3, 1), b_, c_}), ":0");
  EXPECT_EQ(proxy_->rounds.misses.Value(), 1);
}

TEST_F(RoundsTest, AWholeDatabaseIsListedButNeverFlushed) {
  Call({"SET", c_, "1"});
  EXPECT_THAT(Await(SendTransaction({{"INCR", a_}, {"FLUSHDB"}})), StartsWith("-CROSSSLOT"));
  EXPECT_THAT(
      Call({"EVAL", "redis.call('incr', KEYS[1]) return redis.call('flushdb')", "2", a_, b_}),
      StartsWith("-CROSSSLOT"));
  EXPECT_EQ(Call({"MGET", a_, c_}), "*2 $-1 $1 1");
  EXPECT_EQ(Await(SendTransaction({{"INCR", a_}, {"DBSIZE"}})), "*2 :1 :2");
  EXPECT_EQ(
      Call({"EVAL", "redis.call('incr', KEYS[2]) return #redis.call('keys', '*')", "2", a_, b_}),
      ":3");
  ExpectNothingOpen();
}

TEST_F(RoundsTest, OnlyATransactionGetsAdviceAboutTransactions) {
  const std::string plain = Call({"SWAPDB", "0", "1"});
  EXPECT_THAT(plain, StartsWith("-CROSSSLOT SWAPDB needs both databases in one shard group"));
  EXPECT_THAT(plain, ::testing::Not(HasSubstr("transaction")));
  EXPECT_THAT(plain, HasSubstr("database 0 spans"));
  EXPECT_THAT(Call({"SWAPDB", "1", "15"}), HasSubstr("these two are in different groups"));
  EXPECT_THAT(Await(SendTransaction({{"INCR", a_}, {"FLUSHDB"}})),
              HasSubstr("outside the transaction"));
}

TEST_F(RoundsTest, AWrongClockFailsTheOp) {
  group(1).ahead_ms = 5000;
  EXPECT_THAT(Call({"MSETNX", a_, "1", b_, "1"}), HasSubstr("clocks"));
  EXPECT_EQ(Call({"DBSIZE"}), ":0");
  ExpectNothingOpen();
}

}  // namespace
}  // namespace kdb::rounds
