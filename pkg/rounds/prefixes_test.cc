// Rounds that borrow names, prefixes and whole trees.
#include <set>

#include "pkg/rounds/cluster_fixture_test.h"

namespace kdb::rounds {
namespace {

class PrefixTest : public RoundsTest {
 protected:
  PrefixTest() { WarmUp(); }

  void Fill(const std::string& prefix, int count, size_t value_bytes = 40) {
    const std::string one = std::string(value_bytes - 1, '0') + "1";
    for (int i = 0; i < count;) {
      Words words{"MSET"};
      do {
        words.insert(words.end(), {prefix + std::to_string(i), one});
      } while (++i < count && i % 100 != 0);
      ASSERT_EQ(Call(words), "+OK");
    }
  }
  std::string Eval(const std::string& text) { return Call({"EVAL", text, "1", a_}); }
  // It fails at each key that it misses.
  std::string Sum(const std::string& prefix, int count) {
    return Eval("local n = 0 for i = 0, " + std::to_string(count - 1) +
                " do n = n + redis.call('get', '" + prefix + "' .. i) end return n");
  }
  double Misses() const { return proxy_->rounds.misses.Value(); }
};

TEST_F(PrefixTest, KeysSeesAllGroupsAndTheScriptsChanges) {
  Fill("p:", 50);
  Fill("q:", 50);
  for (int i = 10; i < 20; ++i) Call({"PEXPIRE", "p:" + std::to_string(i), "5"});
  loop_.RunFor(10 * kHop);
  EXPECT_EQ(Eval("return #redis.call('keys', 'p:*')"), ":40");
  EXPECT_EQ(Eval("for i = 0, 9 do redis.call('del', 'p:' .. i) end "
                 "for i = 0, 4 do redis.call('set', 'p:new' .. i, 1) end "
                 "return {#redis.call('keys', 'p:*'), #redis.call('keys', '?:4?'), "
                 "#redis.call('scan', 0, 'match', 'p:*', 'count', 1000)[2]}"),
            "*3 :35 :20 :35");
  EXPECT_EQ(Eval("return redis.call('dbsize')"), Call({"DBSIZE"}));
  EXPECT_EQ(Eval("return #redis.call('get', redis.call('keys', 'q:*')[1])"), ":40");
  EXPECT_EQ(Eval("return redis.call('exists', redis.call('randomkey'))"), ":1");
  ExpectNothingOpen();
}

TEST_F(PrefixTest, AScanDeletesAsItGoes) {
  Fill("p:", 200);
  Fill("q:", 20);
  EXPECT_EQ(Eval("local at, n = 0, 0 repeat local page = redis.call('scan', at, 'match', 'p:*') "
                 "for _, key in ipairs(page[2]) do n = n + redis.call('del', key) end "
                 "at = tonumber(page[1]) until at == 0 return n"),
            ":200");
  EXPECT_LE(Misses(), 6);
  EXPECT_EQ(Call({"DBSIZE"}), ":20");
}

TEST_F(PrefixTest, ACursorGoesOnInsideAndOutsideScripts) {
  Fill("p:", 40);
  Fill("{" + b_ + "}", 60);
  std::multiset<std::string> seen;
  std::string cursor = "0";
  int calls = 0;
  do {
    const Words page =
        absl::StrSplit(++calls % 2 == 0 ? Call({"SCAN", cursor})
                                        : Eval("return redis.call('scan', '" + cursor + "')"),
                       ' ');
    cursor = page.at(2);
    for (size_t i = 5; i < page.size(); i += 2) seen.insert(page[i]);
  } while (cursor != "0" && calls < 100);
  EXPECT_EQ(seen.size(), 100);
  for (const std::string& key : seen) EXPECT_EQ(seen.count(key), 1) << key;
}

TEST_F(PrefixTest, AScriptListsADatabaseOfAnotherGroup) {
  Eval("redis.call('select', 1) redis.call('mset', 'x', 1, 'y', 2)");
  EXPECT_EQ(Eval("redis.call('select', 1) return {redis.call('keys', '*'), redis.call('dbsize'), "
                 "#redis.call('scan', 0)[2]}"),
            "*3 *2 $1 x $1 y :2 :2");
  EXPECT_EQ(Eval("return redis.call('dbsize')"), ":0");
}

TEST_F(PrefixTest, LargeValuesStayAtTheirLender) {
  const std::string prefix = "{" + a_ + "}";
  Fill(prefix, 1000, 64 << 10);
  EXPECT_EQ(Eval("return #redis.call('keys', '*')"), ":1000");
  Words del{"DEL", c_};  // over 1,000 keys would be cut, and need no round
  for (int i = 0; i < 999; ++i) del.push_back(prefix + std::to_string(i));
  const double before = Misses();
  const double committed = proxy_->rounds.committed.Value();
  const double restarted = proxy_->rounds.restarted.Value();
  EXPECT_EQ(Call(del), ":999");
  EXPECT_EQ(proxy_->rounds.committed.Value(), committed + 1);
  EXPECT_EQ(proxy_->rounds.restarted.Value(), restarted);
  EXPECT_EQ(Misses(), before);
  ExpectNothingOpen();
}

TEST_F(PrefixTest, AnOpReadsAValueThatALaterOneDeletes) {
  Call({"SET", b_, "value"});
  auto& client = clients_.emplace_back();
  const std::string& read =
      Send({"EVAL", "return redis.call('get', ARGV[1])", "2", a_, c_, b_}, client);
  EXPECT_EQ(Await(Send({"DEL", a_, b_, c_}, client)), ":1");
  EXPECT_EQ(Await(read), "$5 value");
}

TEST_F(PrefixTest, TooManyNamesFailWithTheirCause) {
  Fill("{" + a_ + "}" + std::string(30'000, 'x'), 1200);
  EXPECT_THAT(Eval("return #redis.call('keys', '*')"), ::testing::HasSubstr("a longer prefix"));
  EXPECT_EQ(Eval("return #redis.call('keys', 'p*')"), ":0");
  ExpectNothingOpen();
}

TEST_F(PrefixTest, AScriptUsesAThousandValuesOneByOne) {
  Fill("item:", 1000);
  EXPECT_EQ(Sum("item:", 1000), ":1000");
  EXPECT_LE(Misses(), PrefixGuess::kRunsBeforeGuess + 4);
  ExpectNothingOpen();
}

// Ten copies of these values would not fit in a round.
TEST_F(PrefixTest, TenOpsGuessTheSamePrefix) {
  Fill("item:", 2000, 4 << 10);
  const std::string sum =
      "local n = 0 for i = 0, 199 do n = n + redis.call('get', 'item:' .. (ARGV[1] + i)) end "
      "return n";
  std::vector<const std::string*> sums;
  for (int i = 0; i < 10; ++i) {
    sums.push_back(&Send({"EVAL", sum, "3", a_, b_, c_, std::to_string(200 * i)}));
  }
  for (const std::string* reply : sums) EXPECT_EQ(Await(*reply), ":200");
  ExpectNothingOpen();
}

TEST_F(PrefixTest, SingleMissesGoOnIfThePrefixIsTooLarge) {
  Fill("item:", 300);
  Fill("item:{" + a_ + "}", 600, 64 << 10);
  EXPECT_EQ(Sum("item:", 60), ":60");
  EXPECT_THAT(Sum("item:", 300), ::testing::HasSubstr("call EXISTS"));
  ExpectNothingOpen();
}

// The limit is passed only by the lender's last fetch.
TEST_F(PrefixTest, GuessedKeysHaveALowerLimitThanNames) {
  Fill("item:", 300);
  Fill("item:{" + a_ + "}", Round::kMaxGuessedKeys, 1);
  EXPECT_THAT(Sum("item:", 300), ::testing::HasSubstr("call EXISTS"));
  EXPECT_EQ(Eval("return #redis.call('keys', 'item:*')"), ":50300");
  ExpectNothingOpen();
}

TEST_F(PrefixTest, ACopyTakesOneRunForEachLevelOfItsTree) {
  Words push(5000, std::string(400, 'e'));
  push[0] = "RPUSH";
  push[1] = a_;
  const std::string length = Call(push);
  EXPECT_EQ(Call({"RENAME", a_, c_}), "+OK");
  EXPECT_LE(Misses(), 3);
  EXPECT_EQ(Call({"LLEN", c_}), length);
  ExpectNothingOpen();
}

TEST(PrefixGuessTest, FindsEachFamilyOfKeys) {
  PrefixGuess guess;
  std::optional<std::string> prefix;
  for (size_t i = 0; i < PrefixGuess::kRunsBeforeGuess; ++i) {
    EXPECT_EQ(prefix, std::nullopt);
    prefix = guess.Note((i % 2 == 0 ? "app:user:" : "app:order:") + std::to_string(7000 + i));
  }
  EXPECT_EQ(prefix, "app:order:");
  for (const char* id : {"aa", "ab", "ac", "ad"})
    prefix = guess.Note(std::string("app:user:") + id);
  EXPECT_EQ(prefix, "app:user:");
}

}  // namespace
}  // namespace kdb::rounds
