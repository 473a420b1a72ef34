#include "pkg/exec/keyspace/page_pool.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace kdb::exec {
namespace {

class PagePoolTest : public ::testing::Test {
 protected:
  static constexpr PagePool::Id kPageId{1, 2};

  static IndexedPage PageOf(uint8_t height, size_t entries) {
    IndexedPage page(height);
    for (size_t i = 0; i < entries; ++i) page.Insert(i, {.key = "key", .child = i, .count = 10});
    return page;
  }
  bool Load(std::string bytes) { return pool_.Load(kPageId, std::move(bytes), page_); }
  void Keep() { pool_.Keep(kPageId, std::exchange(page_, IndexedPage())); }

  PagePool pool_;
  IndexedPage page_ = PageOf(1, 20);
  const std::string stored_{page_.bytes()};
};

TEST_F(PagePoolTest, AnInnerPageWithTheSameBytesIsUsedAgain) {
  const void* const address = page_.bytes().data();
  Keep();
  ASSERT_TRUE(Load(stored_));
  EXPECT_EQ(page_.bytes().data(), address);
  ASSERT_TRUE(Load(stored_)) << "a second tree reads it while it is in use";
  EXPECT_EQ(page_.count(), 200u);
}

TEST_F(PagePoolTest, AChangeThatWasRolledBackIsForgotten) {
  page_.SetCount(19, 11);
  Keep();
  ASSERT_TRUE(Load(stored_));
  EXPECT_EQ(page_.bytes(), stored_);
  EXPECT_EQ(page_.entries(), 20u);
  EXPECT_EQ(page_.CountAt(19), 10u);
  EXPECT_EQ(page_.count(), 200u);
}

TEST_F(PagePoolTest, DamageIsFoundEveryTime) {
  for (const size_t size : {stored_.size() - 1, size_t{1}, size_t{0}}) {
    for (int attempt = 0; attempt < 2; ++attempt) {
      Keep();
      EXPECT_FALSE(Load(stored_.substr(0, size))) << size;
    }
  }
}

TEST_F(PagePoolTest, MemoryIsBounded) {
  for (const uint8_t height : {0, 1}) pool_.Keep(kPageId, PageOf(height, 5000));
  EXPECT_EQ(pool_.CountMemory(), 0u);
  for (uint64_t number = 0; number < 1000; ++number) {
    for (const uint8_t height : {0, 1}) pool_.Keep({1, number}, PageOf(height, 20));
  }
  EXPECT_LE(pool_.CountMemory(),
            (PagePool::kMostInnerPages + PagePool::kMostSparePages) * page_.memory());
}

}  // namespace
}  // namespace kdb::exec
