#include "pkg/rocks/space/level0.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <chrono>

#include "pkg/rocks/rocks_engine.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::rocks {
namespace {

class Level0PolicyTest : public ::testing::Test {
 protected:
  // Files of 10 MB over a level of `next_mb`.
  int Trigger(int files, uint64_t next_mb, uint64_t reads = 0, DiskRoom room = {}) {
    const uint64_t bytes = static_cast<uint64_t>(files) * 10'000'000;
    return policy_.Trigger({.files = files, .bytes = bytes, .next_bytes = next_mb * 1'000'000},
                           room, reads);
  }

  Level0Policy policy_{Level0Policy::kUsualFiles};
};

TEST_F(Level0PolicyTest, MoreFilesGatherOverALargerLevel) {
  EXPECT_EQ(Trigger(0, 330), 8);
  EXPECT_EQ(Trigger(3, 0), 8);
  EXPECT_EQ(Trigger(3, 100), 8);
  EXPECT_EQ(Trigger(3, 330), 16);
  EXPECT_EQ(Trigger(3, 5000), Level0Policy::kMostFiles);
}

TEST_F(Level0PolicyTest, SortedWritesAreLeftToTheReclaimer) {
  EXPECT_EQ(policy_.Trigger({.files = 3, .bytes = 30'000'000, .sorted = true}, {}, 0),
            Level0Policy::kMostFiles);
}

TEST_F(Level0PolicyTest, RoomComesFirst) {
  EXPECT_EQ(Trigger(3, 5000, 0, {.pressure = DiskRoom::Pressure::kShort}), 8);
  EXPECT_EQ(Trigger(3, 5000, 0, {.bytes = 15'000'000'000}), 4);
  EXPECT_EQ(Trigger(3, 100, 1'000'000'000, {.pressure = DiskRoom::Pressure::kShort}), 8);
}

// 160 MB are worth 10,000,000 probes, and each read makes four too many.
TEST_F(Level0PolicyTest, ReadsStartACompactionOnceTheyHavePaidForIt) {
  EXPECT_EQ(Trigger(4, 120, 2'000'000), 8);
  EXPECT_EQ(Trigger(4, 120, 499'999), 8);
  EXPECT_EQ(Trigger(4, 120, 1), 1);
  EXPECT_EQ(Trigger(0, 150), 8);
  EXPECT_EQ(Trigger(1, 150, 1000), 8);
}

TEST_F(Level0PolicyTest, OneFileIsAsGoodAsALevel) { EXPECT_EQ(Trigger(1, 0, 1'000'000'000), 8); }

TEST(Level0Test, ADatabaseThatIsOnlyReadIsCompacted) {
  constexpr int kFiles = 5;
  MemoryFileSystem fs;
  const auto engine = *OpenRocksEngine(fs, "/db", {.block_cache_bytes = 1 << 20});
  for (int i = 0; i < kFiles; ++i) {
    auto batch = engine->NewBatch();
    for (const char* key : {"key", "other"}) batch->Put(key, fmt::format("{}", i));
    ASSERT_TRUE(engine->Write(*batch).ok() && engine->Flush().ok());
  }
  // Not the files: those that a read was using are only deleted by the next flush.
  const uint64_t bytes = engine->ApproximateBytes();
  const auto snapshot = engine->NewSnapshot();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  std::string value;
  while (engine->ApproximateBytes() > bytes / 2) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    for (int i = 0; i < 10'000; ++i) ASSERT_TRUE(*snapshot->Get("key", &value));
  }
  ASSERT_TRUE(*snapshot->Get("key", &value));
  EXPECT_EQ(value, "4");
}

}  // namespace
}  // namespace kdb::rocks
