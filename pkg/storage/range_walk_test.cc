#include "pkg/storage/range_walk.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <vector>

#include "pkg/testing/engine/memory_engine.h"

namespace kdb::storage {
namespace {

class RangeWalkTest : public ::testing::Test {
 protected:
  RangeWalkTest() {
    for (int i = 1000; i < 2000; ++i)
      ranges_.emplace_back(fmt::format("{}b", i), fmt::format("{}c", i));
  }
  // Returns the number of steps.
  int WalkAll(size_t most) {
    RangeWalk walk(ranges_, SIZE_MAX);
    auto visit = [this](std::string_view key, std::string_view) {
      visited_.emplace_back(key);
      return true;
    };
    int steps = 1;
    while (walk.Step(*engine_, most, visit).value() == RangeWalk::State::kUnderWay) ++steps;
    return steps;
  }

  const std::unique_ptr<MemoryEngine> engine_ = NewMemoryEngine();
  std::vector<KeyRange> ranges_;
  std::vector<std::string> visited_;
};

// RocksDB would step over all deleted records again at each seek.
TEST_F(RangeWalkTest, EmptyRangesCostNoSeekOfTheirOwn) { EXPECT_EQ(WalkAll(1), 1); }

TEST_F(RangeWalkTest, VisitsEachKeyOfTheRangesOnceInStepsOfAnySize) {
  const auto batch = engine_->NewBatch();
  for (const char* key :
       {"1000a", "1000b", "1000bb", "1000c", "1500a", "1500b", "1999b", "1999c"}) {
    batch->Put(key, "v");
  }
  ASSERT_TRUE(engine_->Write(*batch).ok());
  for (const size_t most : {1, 2, 1000}) {
    visited_.clear();
    WalkAll(most);
    EXPECT_EQ(visited_, (std::vector<std::string>{"1000b", "1000bb", "1500b", "1999b"}));
  }
}

}  // namespace
}  // namespace kdb::storage
