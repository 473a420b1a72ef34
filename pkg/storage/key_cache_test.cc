#include "pkg/storage/key_cache.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "pkg/base/random.h"

namespace kdb::storage {
namespace {

std::string Key(uint64_t i) { return "key" + std::to_string(i); }

TEST(KeyCacheTest, KnowsWhatWasPutIn) {
  KeyCache cache(1 << 20, 1);
  EXPECT_EQ(cache.Find("a").first_byte, std::nullopt);
  cache.Put("a", 'x');
  cache.Put("b", '\0');
  cache.Put("a", 'y');
  EXPECT_EQ(cache.Find("a").first_byte, 'y');
  EXPECT_EQ(cache.Find("b").first_byte, '\0');
  cache.Erase("a");
  cache.Erase("c");
  EXPECT_EQ(cache.Find("a").first_byte, std::nullopt);
  cache.Clear();
  EXPECT_EQ(cache.Find("b").first_byte, std::nullopt);
}

TEST(KeyCacheTest, ErasesKeysByTheirTags) {
  constexpr uint64_t kKeys = 10 * KeyCache::kTags;
  KeyCache cache(1 << 20, 1);
  for (uint64_t i = 0; i < kKeys; ++i) cache.Put(Key(i), static_cast<char>(i), i % KeyCache::kTags);
  cache.SetComplete();
  Random random(1);
  KeyCache::Tags tags;
  for (size_t tag = 0; tag < tags.size(); ++tag) tags[tag] = random.OneIn(2);
  cache.EraseTagged(tags);
  EXPECT_TRUE(cache.complete());
  for (uint64_t i = 0; i < kKeys; ++i) {
    const bool erased = tags[i % KeyCache::kTags];
    ASSERT_EQ(cache.Find(Key(i)).first_byte,
              erased ? std::nullopt : std::optional(static_cast<char>(i)));
  }
}

TEST(KeyCacheTest, IsCompleteWhenItWasToldAndUntilItIsCleared) {
  KeyCache cache(1 << 20, 1);
  EXPECT_FALSE(cache.complete());
  EXPECT_FALSE(cache.Find("a").certain);
  cache.SetComplete();
  EXPECT_TRUE(cache.complete());
  EXPECT_TRUE(cache.Find("a").certain);
  cache.Clear();
  EXPECT_FALSE(cache.complete());
  EXPECT_FALSE(cache.Find("a").certain);
}

TEST(KeyCacheTest, WithoutMemoryItKnowsNothing) {
  KeyCache cache(1000, 1);
  cache.Put("a", 'x');
  cache.SetComplete();
  EXPECT_EQ(cache.Find("a").first_byte, std::nullopt);
  EXPECT_FALSE(cache.complete());
  EXPECT_TRUE(cache.full());
}

TEST(KeyCacheTest, ChangesInBulkAreMadeInOrderAndToTheLast) {
  KeyCache cache(1 << 20, 1);
  {
    KeyCache::Bulk bulk(cache);
    for (uint64_t i = 0; i < 101; ++i) {
      bulk.Put(Key(i), 'x');
      i % 2 == 0 ? bulk.Put(Key(i), 'y') : bulk.Erase(Key(i));
    }
  }
  for (uint64_t i = 0; i < 101; ++i) {
    EXPECT_EQ(cache.Find(Key(i)).first_byte, i % 2 == 0 ? std::optional('y') : std::nullopt) << i;
  }
}

// With room for some 1,000,000 keys, 5,000 and 1,000.
class KeyCacheSizesTest : public testing::TestWithParam<size_t> {};
INSTANTIATE_TEST_SUITE_P(Bytes, KeyCacheSizesTest, testing::Values(16 << 20, 64 << 10, 16 << 10));

TEST_P(KeyCacheSizesTest, ForgetsKeysAtMostAndThenSaysSo) {
  KeyCache cache(GetParam(), 1);
  cache.SetComplete();
  std::map<std::string, char> model;
  Random random(7);
  for (int i = 0; i < 100'000; ++i) {
    const std::string key = Key(random.Uniform(10'000));
    if (random.OneIn(3)) {
      cache.Erase(key);
      model.erase(key);
    } else {
      const char value = static_cast<char>(random.Uniform(256));
      cache.Put(key, value);
      model[key] = value;
    }
    const std::string asked = Key(random.Uniform(10'000));
    const auto [found, certain] = cache.Find(asked);
    const auto it = model.find(asked);
    if (found) {
      ASSERT_NE(it, model.end()) << asked;
      ASSERT_EQ(*found, it->second) << asked;
    } else if (certain) {
      ASSERT_EQ(it, model.end()) << asked;
    }
  }
  EXPECT_EQ(cache.complete(), GetParam() == 16 << 20);
}

TEST(KeyCacheTest, UsesMostOfItsMemoryBeforeItForgets) {
  constexpr size_t kBytes = 1 << 20;
  KeyCache cache(kBytes, 1);
  cache.SetComplete();
  uint64_t keys = 0;
  while (cache.complete()) cache.Put(Key(keys++), 'x');
  EXPECT_GT(keys, kBytes / 25);
}

}  // namespace
}  // namespace kdb::storage
