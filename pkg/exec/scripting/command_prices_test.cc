#include "pkg/exec/scripting/command_prices.h"

#include <gtest/gtest.h>

#include <vector>

#include "pkg/exec/test_shard_test.h"
#include "pkg/redis/words.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

// Returns the steps for 800 steps of the command's work. Its key is its first argument.
uint64_t PriceOfWork(CommandPrices& prices, std::string_view line, uint8_t database = 0) {
  const std::vector<std::string_view> args = redis::Words(line);
  const int keys[] = {1};
  prices.Begin(*redis::FindCommand(args[0]), args, keys, database);
  return prices.StepsOfWork(800);
}

TEST(CommandPrices, TheEndsOfAKeyAreCheapFromItsSecondUse) {
  CommandPrices prices;
  EXPECT_EQ(PriceOfWork(prices, "lpop q"), 800);
  for (const char* line :
       {"lpop q", "RPUSH q x", "ltrim q 0 9", "xadd q * f v", "xtrim q maxlen 9"})
    EXPECT_EQ(PriceOfWork(prices, line), 100) << line;
  EXPECT_EQ(PriceOfWork(prices, "lpop q", /*database=*/1), 800);
}

TEST(CommandPrices, WorkBeyondTheEndsPaysInFull) {
  CommandPrices prices;
  PriceOfWork(prices, "lpop q");
  PriceOfWork(prices, "lpop q 5000");
  EXPECT_EQ(prices.StepsOfWork(50'000), 1000 + 42'000);
}

TEST(CommandPrices, PagesInsideAListCostExtra) {
  for (const char* name : {"lset", "linsert", "lrem", "lindex", "lpos"}) {
    const redis::Command& command = *redis::FindCommand(name);
    EXPECT_EQ(StepsOfListPages(command, /*bytes_read=*/900, /*work=*/500), 0) << name;
    EXPECT_EQ(StepsOfListPages(command, 3 << 10, 2000), 1024) << name;
    EXPECT_EQ(StepsOfListPages(command, 1 << 20, 70'000), 70'000) << name;
  }
  EXPECT_EQ(StepsOfListPages(*redis::FindCommand("rpush"), 3 << 10, 2000), 0);
  EXPECT_EQ(StepsOfListPages(*redis::FindCommand("hget"), 3 << 10, 2000), 0);
}

TEST(CommandPrices, SearchesAndScansPayInFull) {
  CommandPrices prices;
  PriceOfWork(prices, "lpop q");
  for (const char* line :
       {"lrem q 0 x", "linsert q before x y", "lset q 5 x", "xack q g 1-0", "xautoclaim q g c 0 0",
        "xdel q 1-0", "xtrim q maxlen 0 acked", "hset q f v"}) {
    EXPECT_EQ(PriceOfWork(prices, line), 800) << line;
  }
}

TEST(CommandPrices, APageIsCheapFromItsSecondUse) {
  CommandPrices prices;
  constexpr PagePool::Id kPage{7, 3};
  EXPECT_EQ(prices.UsePage(PageUse::kRead, kPage, 1000), std::nullopt);
  const int64_t read_again = prices.UsePage(PageUse::kRead, kPage, 1000).value();
  EXPECT_LT(read_again, kStepsPerPage);
  EXPECT_EQ(prices.UsePage(PageUse::kChange, kPage, 1000), std::nullopt);
  EXPECT_LT(prices.UsePage(PageUse::kChange, kPage, 1000).value(), read_again);
  EXPECT_LT(prices.UsePage(PageUse::kRead, kPage, 1000).value(), read_again);
  EXPECT_EQ(prices.bytes_read_again(), 2000);
  EXPECT_EQ(prices.UsePage(PageUse::kRead, {8, 3}, 1000), std::nullopt);
}

TEST(CommandPrices, ARootAndASearchAreCheapInAKnownKey) {
  CommandPrices prices;
  PriceOfWork(prices, "hget h f");
  EXPECT_EQ(prices.UsePage(PageUse::kRead, {}, 100), std::nullopt);
  EXPECT_EQ(prices.StepsOfSearch(), kStepsPerSearch);
  PriceOfWork(prices, "hget h f");
  EXPECT_LT(prices.UsePage(PageUse::kRead, {}, 100).value(), kStepsPerPage);
  EXPECT_LT(prices.StepsOfSearch(), kStepsPerSearch);
}

TEST(CommandPrices, ListsAndTheEndsOfKeysKeepTheirOwnPrices) {
  CommandPrices prices;
  for (const char* line : {"hget q f", "xrange q - +", "zadd q 1 m"}) {
    PriceOfWork(prices, line);
    EXPECT_TRUE(prices.prices_pages()) << line;
  }
  for (const char* line : {"lindex q 5", "xadd q * f v"}) {
    PriceOfWork(prices, line);
    EXPECT_FALSE(prices.prices_pages()) << line;
  }
}

TEST(CommandPrices, AScriptKnowsOnlyAsManyPagesAsTheCachesHold) {
  CommandPrices prices;
  for (uint64_t page = 1; page <= 40'000; ++page) prices.UsePage(PageUse::kRead, {1, page}, 0);
  EXPECT_NE(prices.UsePage(PageUse::kRead, {1, 1}, 0), std::nullopt);
  EXPECT_EQ(prices.UsePage(PageUse::kRead, {1, 40'000}, 0), std::nullopt);
}

TEST(CommandPrices, AScriptKnowsOnlyAsManyBytesAsTheCachesHold) {
  CommandPrices prices;
  for (uint64_t page = 1; page <= 33; ++page) prices.UsePage(PageUse::kRead, {1, page}, 1 << 20);
  EXPECT_NE(prices.UsePage(PageUse::kRead, {1, 32}, 1 << 20), std::nullopt);
  EXPECT_EQ(prices.UsePage(PageUse::kRead, {1, 33}, 1 << 20), std::nullopt);
}

// Redisson's tryAdd does this, and its tests give it 200,000 members: 1,000 steps for each.
TEST(CommandPrices, AScriptCanCheckAndAddManyMembers) {
  TestShard shard(storage::NewMemoryEngine());
  const std::string reply =
      shard.Run({"EVAL",
                 "for i = 1, 20000 do redis.call('zscore', 'z', i) end "
                 "for i = 1, 20000 do redis.call('zadd', 'z', 1, 'user-' .. i * 7919 % 20000) end "
                 "return os.clock() * 1e8 / redis.call('zcard', 'z')",
                 "0"});
  ASSERT_EQ(reply[0], ':') << reply;
  EXPECT_LT(resp::ReadReply(reply).value().integer, 800);
}

}  // namespace
}  // namespace kdb::exec
