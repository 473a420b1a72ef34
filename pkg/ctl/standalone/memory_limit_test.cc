#include "pkg/ctl/standalone/memory_limit.h"

#include <gtest/gtest.h>

namespace kdb::ctl {
namespace {

constexpr uint64_t kTenMebibytes = 10 << 20;

StandaloneOptions CacheOptions(std::vector<std::string> args) {
  args.insert(args.end(), {"--dir", "d", "--maxmemory", "10mb"});
  return ParseStandaloneArguments({args}, {}).value();
}

limitspb::Database StoredCache(uint32_t number, uint64_t bytes) {
  limitspb::Database database;
  database.set_number(number);
  database.set_max_bytes(bytes);
  database.set_evicts(true);
  database.set_eviction(limitspb::ANY);
  return database;
}

TEST(MemoryLimitTest, ThePolicySaysWhichKeysGo) {
  EXPECT_EQ(MemoryLimitOf(CacheOptions({})), MemoryLimit());
  EXPECT_EQ(MemoryLimitOf(CacheOptions({"--maxmemory-policy", "noeviction"})), MemoryLimit());
  EXPECT_EQ(MemoryLimitOf(CacheOptions({"--maxmemory-policy", "ALLKEYS-LRU"})),
            (MemoryLimit{kTenMebibytes, false}));
  EXPECT_EQ(MemoryLimitOf(CacheOptions({"--maxmemory-policy", "volatile-ttl"})),
            (MemoryLimit{kTenMebibytes, true}));
  EXPECT_FALSE(ParseStandaloneArguments({{"--dir", "d", "--maxmemory-policy", "lru"}}, {}).ok());
}

TEST(MemoryLimitTest, ADatabaseKeepsALimitOfItsOwn) {
  const auto changes = ChangesForMemoryLimit(
      CacheOptions({"--maxmemory-policy", "allkeys-lru", "--database-limit", "3 none"}),
      {.limit = {5 << 20}},
      {StoredCache(0, 5 << 20), StoredCache(1, 7 << 20), StoredCache(2, kTenMebibytes)});
  ASSERT_EQ(changes.size(), 13U);
  EXPECT_EQ(changes[0].number(), 0U);
  EXPECT_EQ(changes[0].max_bytes(), kTenMebibytes);
  EXPECT_EQ(changes[0].eviction(), limitspb::ANY);
  EXPECT_EQ(changes[1].number(), 4U);
}

TEST(MemoryLimitTest, NoEvictionRemovesOnlyTheLimitsOfMaxmemory) {
  const auto changes =
      ChangesForMemoryLimit(CacheOptions({}), {.limit = {kTenMebibytes}},
                            {StoredCache(0, kTenMebibytes), StoredCache(1, 7 << 20)});
  ASSERT_EQ(changes.size(), 1U);
  EXPECT_EQ(changes[0].number(), 0U);
  EXPECT_EQ(changes[0].max_bytes(), 0U);
}

TEST(MemoryLimitTest, ADatabaseStaysWithoutALimitUntilItGetsOne) {
  const StandaloneOptions cache = CacheOptions({"--maxmemory-policy", "allkeys-lru"});
  MemoryLimitRecord record =
      WithUnlimitedDatabases({}, CacheOptions({"--database-limit", "0 none"}));
  record = WithUnlimitedDatabases(record, cache);
  EXPECT_EQ(ChangesForMemoryLimit(cache, record, {}).at(0).number(), 1U);
  record = WithUnlimitedDatabases(record, CacheOptions({"--database-limit", "0 10mb evict-any"}));
  EXPECT_EQ(ChangesForMemoryLimit(cache, record, {}).at(0).number(), 0U);
}

TEST(MemoryLimitTest, StartsThatAreKilledLeaveNoLimitThatLooksChosen) {
  std::vector<limitspb::Database> stored = {StoredCache(0, 5 << 20), StoredCache(1, 5 << 20),
                                            StoredCache(2, 5 << 20), StoredCache(3, 9 << 20)};
  MemoryLimitRecord record = RecordBeforeChanges({.limit = {5 << 20}}, {6 << 20}, stored);
  stored[0] = StoredCache(0, 6 << 20);
  record = RecordBeforeChanges(record, {7 << 20}, stored);
  stored[1] = StoredCache(1, 7 << 20);
  record = RecordBeforeChanges(record, {}, stored);
  EXPECT_FALSE(record.IsSettledAt({}));
  const auto changes = ChangesForMemoryLimit(CacheOptions({}), record, stored);
  ASSERT_EQ(changes.size(), 3U);
  EXPECT_EQ(changes[2].number(), 2U);
}

TEST(MemoryLimitTest, TheRecordKeepsOnlyEarlierLimitsThatADatabaseHas) {
  const MemoryLimitRecord last{{5 << 20}, {{6 << 20}, {7 << 20}}};
  EXPECT_EQ(
      RecordBeforeChanges(last, {7 << 20}, {StoredCache(0, 6 << 20), StoredCache(1, 7 << 20)}),
      (MemoryLimitRecord{{7 << 20}, {{6 << 20}}}));
}

}  // namespace
}  // namespace kdb::ctl
