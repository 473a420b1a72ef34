#include "pkg/storage/value_cache.h"

#include <gtest/gtest.h>

#include <string>

namespace kdb::storage {
namespace {

std::string Cached(const ValueCache& cache, std::string_view key, uint64_t version) {
  std::string value;
  return cache.Get(key, version, &value) ? value : "(none)";
}

TEST(ValueCacheTest, ALaterVersionTellsAReaderNothing) {
  ValueCache cache(1 << 20, 1);
  ASSERT_TRUE(cache.Fill("k", "old", 0));
  EXPECT_EQ(Cached(cache, "k", 0), "old");
  ASSERT_TRUE(cache.Advance(1));
  cache.Offer("k", "new");
  EXPECT_EQ(Cached(cache, "k", 0), "(none)");
  EXPECT_EQ(Cached(cache, "k", 1), "new");
}

TEST(ValueCacheTest, RefusesWhatAReaderFoundInAnEarlierVersion) {
  ValueCache cache(1 << 20, 1);
  EXPECT_FALSE(cache.Advance(1));
  EXPECT_FALSE(cache.Fill("k", "old", 0));
  EXPECT_EQ(Cached(cache, "k", 1), "(none)");
}

TEST(ValueCacheTest, OnlySystemRecordsMayBeLong) {
  const std::string script = "\xff\xff script", text(60'000, 'v');
  EXPECT_FALSE(ValueCache(64 << 10, 1).Fill(script, text, 0));
  ValueCache cache(1 << 20, 1);
  EXPECT_FALSE(cache.Fill("k", text, 0));
  ASSERT_TRUE(cache.Fill(script, text, 0));
  EXPECT_TRUE(Cached(cache, script, 0) == text);
  cache.Offer(script, text + text);
  EXPECT_EQ(Cached(cache, script, 0), "(none)");
}

TEST(ValueCacheTest, AValueThatGrowsTooLongIsForgotten) {
  ValueCache cache(1 << 20, 1);
  const std::string longest(ValueCache::kMaxRecordBytes - 1, 'v');
  ASSERT_TRUE(cache.Fill("k", longest, 0));
  EXPECT_EQ(Cached(cache, "k", 0), longest);
  cache.Offer("k", longest + "v");
  EXPECT_EQ(Cached(cache, "k", 0), "(none)");
  EXPECT_FALSE(cache.Fill("k", longest + "v", 0));
}

TEST(ValueCacheTest, EraseIfKeepsTheOtherKeys) {
  ValueCache cache(20 << 20, 1);
  for (int i = 0; i < 1000; ++i) ASSERT_TRUE(cache.Fill(std::to_string(i), "v", 0));
  cache.Advance(1);
  EXPECT_TRUE(cache.EraseIf([](std::string_view key) { return key.ends_with('7'); }));
  for (int i = 0; i < 1000; ++i) {
    EXPECT_EQ(Cached(cache, std::to_string(i), 1), i % 10 == 7 ? "(none)" : "v");
  }
  cache.Advance(2);
  EXPECT_FALSE(cache.EraseIf([](std::string_view) { return true; }));
  EXPECT_FALSE(cache.Advance(3)) << "an empty cache needs no changes";
  ASSERT_TRUE(cache.Fill("other", "v", 3));
  EXPECT_EQ(Cached(cache, "other", 3), "v");
  EXPECT_EQ(Cached(cache, "1", 3), "(none)");
}

TEST(ValueCacheTest, WithoutMemoryItHoldsNothing) {
  ValueCache cache(0, 1);
  EXPECT_FALSE(cache.Fill("k", "v", 0));
  EXPECT_FALSE(cache.Offer("k", "v"));
  cache.Erase("k");
  const std::string_view keys[] = {"k"};
  cache.Prefetch(keys);
  EXPECT_EQ(Cached(cache, "k", 0), "(none)");
}

}  // namespace
}  // namespace kdb::storage
