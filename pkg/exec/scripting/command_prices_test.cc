#include "pkg/exec/scripting/command_prices.h"

#include <gtest/gtest.h>

#include <vector>

#include "pkg/redis/words.h"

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

}  // namespace
}  // namespace kdb::exec
