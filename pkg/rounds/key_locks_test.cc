// Rounds that lock keys.
#include <set>

#include "pkg/rounds/cluster_fixture_test.h"

namespace kdb::rounds {
namespace {

using ::testing::StartsWith;

class KeyRoundTest : public RoundsTest {
 protected:
  KeyRoundTest() { WarmUp(); }

  static std::string Beside(const std::string& key, int nth = 0) {
    return "{" + key + "}" + std::to_string(nth);
  }
  // Locks the key for good, as a dead proxy and a dead home would.
  void Stick(const std::string& key) {
    const uint64_t gid = shard::SlotOf(key) % 3 + 1;
    const wire::LoanOp lend{.kind = wire::LoanKind::kLend,
                            .id = {.home = 9, .low = ++stuck_},
                            .keys = wire::KeyRequest{.ids = {shard::KeyIdOf(key)}}};
    Messenger(proxy_->router, *executor_).Send(gid, lend, nullptr);
    loop_.RunFor(10 * kHop);
    ASSERT_TRUE(group(gid).Book().locked.contains(shard::KeyIdOf(key)));
  }
  // Returns what the groups lock while the command runs.
  kv::LoanBook LocksOf(const Words& words) {
    kv::LoanBook all;
    const std::string& reply = Send(words);
    auto note = [&] {
      for (const auto& [_, each] : groups_) {
        const kv::LoanBook book = each.Book();
        all.lent |= book.lent;
        all.locked.Add(book.locked);
        all.loans.insert(book.loans.begin(), book.loans.end());
      }
      return !reply.empty();
    };
    loop_.RunUntil(note, std::chrono::seconds(1));
    EXPECT_THAT(reply, ::testing::Not(StartsWith("-")));
    return all;
  }

  uint64_t stuck_ = 0;
};

TEST_F(KeyRoundTest, NamedKeysLockNoSlot) {
  const std::string proven = "redis.call('set', KEYS[1], 1) return redis.call('set', KEYS[2], 1)";
  for (const Words& words : {Words{"MSET", a_, "1", b_, "1"}, Words{"EVAL", proven, "2", a_, b_}}) {
    const kv::LoanBook locks = LocksOf(words);
    EXPECT_TRUE(locks.lent.none());
    EXPECT_EQ(locks.locked.size(), 1U);
  }
  ExpectNothingOpen();
}

TEST_F(KeyRoundTest, AScriptWithOtherKeysLocksSlots) {
  const kv::LoanBook locks =
      LocksOf({"EVAL", "return redis.call('set', ARGV[1], 1)", "2", a_, b_, Beside(a_)});
  EXPECT_TRUE(locks.lent[shard::SlotOf(a_)]);
  EXPECT_TRUE(locks.locked.empty());
}

TEST_F(KeyRoundTest, ManyLargeValuesOfOneKeyEndInSlotLocks) {
  const std::string script =
      "for i = 1, 5 do redis.call('del', KEYS[1], KEYS[2]) redis.call('set', KEYS[1], ARGV[1]) "
      "redis.call('set', KEYS[2], ARGV[1]) end return 1";
  EXPECT_TRUE(LocksOf({"EVAL", script, "2", a_, b_, std::string(70'000, 'v')}).lent.any());
  EXPECT_EQ(Call({"STRLEN", a_}), ":70000");
  ExpectNothingOpen();
}

TEST_F(KeyRoundTest, VeryManyKeysLockTheirSlots) {
  Words words{"SUNIONSTORE", c_};
  for (int i = 0; i < static_cast<int>(Member::kMaxLockedKeys); ++i) words.push_back(Beside(a_, i));
  const kv::LoanBook locks = LocksOf(words);
  EXPECT_TRUE(locks.locked.empty());
  EXPECT_TRUE(locks.lent[shard::SlotOf(a_)]);
}

TEST_F(KeyRoundTest, AllLendersAreAskedAtOnce) {
  const Clock::Duration began = clock_.Monotonic();
  EXPECT_EQ(Call({"MSET", a_, "1", b_, "1", c_, "1"}), "+OK");
  EXPECT_LT(clock_.Monotonic() - began, 4 * kHop);
}

TEST_F(KeyRoundTest, EveryGroupIsAHome) {
  std::set<uint64_t> homes;
  for (int i = 0; i < 20; ++i) {
    for (const auto& [id, _] : LocksOf({"DEL", KeyAt(1, i), KeyAt(2, i), KeyAt(3, i)}).loans) {
      homes.insert(id.home);
    }
  }
  EXPECT_EQ(homes.size(), 3U);
}

TEST_F(KeyRoundTest, TheHotKeyOfABatchNeedsNoLock) {
  for (const std::string& hot : {a_, b_, c_}) {
    for (int i = 1; i < 5; ++i) Send({"DEL", hot, KeyAt(1, i), KeyAt(2, i), KeyAt(3, i)});
    const kv::LoanBook locks = LocksOf({"DEL", hot, KeyAt(1, 5), KeyAt(2, 5), KeyAt(3, 5)});
    EXPECT_EQ(locks.locked.size(), 10U);
    EXPECT_FALSE(locks.locked.contains(shard::KeyIdOf(hot)));
  }
}

TEST_F(KeyRoundTest, AStuckKeyHoldsUpOnlyItsOwnClients) {
  Stick(a_);
  routing::ClientHandle client;
  const std::string& stuck = Send({"MSET", a_, "1", b_, "1"}, client);
  const std::string& behind = Send({"MSET", Beside(a_, 1), "1", Beside(b_, 1), "1"}, client);
  const std::string& beside = Send({"MSET", Beside(a_, 2), "1", Beside(b_, 2), "1"});
  loop_.RunFor(10 * kHop);
  EXPECT_EQ(beside, "+OK");
  EXPECT_EQ(Call({"EXISTS", Beside(a_, 1)}), ":0");
  EXPECT_EQ(behind, "");
  EXPECT_THAT(Await(stuck), StartsWith("-TIMEOUT"));
}

TEST_F(KeyRoundTest, WritersOfAStuckKeyLeaveItsSlotToOthers) {
  Stick(a_);
  for (int i = 0; i < 50; ++i) Send({"INCR", a_});
  Send({"FLUSHALL"});
  Send({"EVAL", "return redis.call('get', ARGV[1])", "2", b_, c_, a_});
  loop_.RunFor(std::chrono::seconds(1));
  for (int i = 0; i < 20; ++i) {
    const Clock::Duration began = clock_.Monotonic();
    EXPECT_EQ(Call({"INCR", Beside(a_)}), ":" + std::to_string(i + 1));
    EXPECT_EQ(Call({"MSET", Beside(a_, 1), "1", KeyAt(2, 1), "1"}), "+OK");
    EXPECT_LT(clock_.Monotonic() - began, 30 * kHop);
  }
}

TEST_F(KeyRoundTest, ThreeProxiesShareTwoHotKeys) {
  Proxy second(*this, 2), third(*this, 3);
  std::vector<const std::string*> replies;
  for (int i = 0; i < 100; ++i) {
    for (Proxy* proxy : {proxy_.get(), &second, &third}) {
      replies.push_back(
          &SendTransaction({{"INCR", a_}, {"INCR", b_}}, clients_.emplace_back(), proxy));
    }
    replies.push_back(&Send({"GET", a_}));
    replies.push_back(&Send({"PERSIST", b_}));
    loop_.RunFor(kHop);
  }
  loop_.RunFor(200 * kHop);
  for (const std::string* reply : replies) EXPECT_THAT(*reply, ::testing::ContainsRegex("^[*$:]"));
  EXPECT_EQ(Call({"MGET", a_, b_}), "*2 $3 300 $3 300");
  ExpectNothingOpen();
}

TEST_F(KeyRoundTest, LendersSendOnlyTheNamesThatMatch) {
  for (int i = 0; i < 3000; i += 100) {
    Words words{"MSET"};
    for (int j = i; j < i + 100; ++j) {
      const std::string kind = j % 100 == 7 ? ":post:" : ":user:";
      words.insert(words.end(), {"site:" + std::string(200, 's') + kind + std::to_string(j), "v"});
    }
    ASSERT_EQ(Call(words), "+OK");
  }
  size_t largest_run = 0;
  group(3).answers = [&](std::string_view batch) {
    largest_run = std::max(largest_run, batch.size());
    return true;
  };
  EXPECT_EQ(Call({"EVAL", "return #redis.call('keys', 'site:*:post:*')", "0"}), ":30");
  EXPECT_EQ(Call({"EVAL",
                  "local at, n = 0, 0 repeat "
                  "local page = redis.call('scan', at, 'match', 'site:*:post:*') "
                  "for _, key in ipairs(page[2]) do n = n + redis.call('del', key) end "
                  "at = tonumber(page[1]) until at == 0 return n",
                  "0"}),
            ":30");
  EXPECT_LT(largest_run, 100'000U);  // the names of the lenders have 400 kB
  EXPECT_EQ(Call({"DBSIZE"}), ":2970");
}

TEST_F(KeyRoundTest, OnePageOfAScanComparesOnlyAPartOfTheLendersKeys) {
  for (int i = 0; i <= 10'000; i += 500) {
    Words words{"MSET"};
    for (int j = i; j < i + 500; ++j) words.insert(words.end(), {Beside(a_, j), "v"});
    ASSERT_EQ(Call(words), "+OK");
  }
  EXPECT_EQ(Call({"EVAL", "return redis.call('scan', 0, 'match', '*x')[1] ~= '0'", "0"}), ":1");
}

TEST_F(KeyRoundTest, AScriptsScanPassesKeysThatDoNotMatch) {
  for (int i = 0; i < 500; ++i) Send({"SET", Beside(c_, i), "v"});
  loop_.RunFor(20 * kHop);
  const std::string pattern = "{" + c_ + "}*x";
  EXPECT_EQ(Call({"EVAL", "return redis.call('scan', 0, 'match', ARGV[1])", "0", pattern}),
            "*2 $1 0 *0");
}

}  // namespace
}  // namespace kdb::rounds
