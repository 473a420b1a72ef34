#include <fmt/format.h>
#include <gtest/gtest.h>

#include <chrono>
#include <thread>

#include "pkg/base/random.h"
#include "pkg/rocks/rocks_engine.h"
#include "pkg/rocks/space/disk_room.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::rocks {
namespace {

constexpr int kKeys = 300;
constexpr uint64_t kMostLeft = 200 << 10;

class ReclaimTest : public ::testing::Test {
 protected:
  // 3 MB in a table.
  ReclaimTest() : engine_(*OpenRocksEngine(fs_, "/db", {.block_cache_bytes = 1 << 20})) {
    auto batch = engine_->NewBatch();
    for (int i = 0; i < kKeys; ++i) {
      std::string value(10'000, 0);
      for (char& c : value) c = static_cast<char>(random_.Next());
      batch->Put(fmt::format("key{:03}", i), value);
    }
    EXPECT_TRUE(engine_->Write(*batch).ok() && engine_->Flush().ok());
    EXPECT_GT(engine_->ApproximateBytes(), 10 * kMostLeft);
  }

  void ExpectReclaimed() {
    ASSERT_TRUE(engine_->Flush().ok());
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (engine_->ApproximateBytes() > kMostLeft) {
      ASSERT_LT(std::chrono::steady_clock::now(), deadline) << engine_->ApproximateBytes();
      std::this_thread::yield();
    }
  }

  Random random_{7};
  MemoryFileSystem fs_;
  std::unique_ptr<storage::Engine> engine_;
};

TEST_F(ReclaimTest, TheRoomOfARangeIsGivenBack) {
  auto batch = engine_->NewBatch();
  batch->DeleteRange("key", "kez");
  ASSERT_TRUE(engine_->Write(*batch).ok());
  ExpectReclaimed();
}

TEST_F(ReclaimTest, TheRoomOfKeysIsGivenBackOnADiskThatFillsUp) {
  fs_.SetCapacity(3'500'000);
  auto batch = engine_->NewBatch();
  for (int i = 0; i < kKeys; ++i) batch->Delete(fmt::format("key{:03}", i));
  ASSERT_TRUE(engine_->Write(*batch).ok());
  ExpectReclaimed();
}

// The parameter is how many writes of the MANIFEST also fail.
class FlushWithoutRoomTest : public ReclaimTest, public ::testing::WithParamInterface<uint64_t> {};
INSTANTIATE_TEST_SUITE_P(ManifestErrors, FlushWithoutRoomTest, ::testing::Values(0, 1));

TEST_P(FlushWithoutRoomTest, GetsTheRoomOfDeletedKeys) {
  auto snapshot = engine_->NewSnapshot();  // holds the deleted keys until the flush has failed
  auto batch = engine_->NewBatch();
  for (int i = 0; i < kKeys; ++i) batch->Delete(fmt::format("key{:03}", i));
  ASSERT_TRUE(engine_->Write(*batch).ok() && engine_->Flush().ok());
  fs_.faults().Fail(FsOp::kWrite, "MANIFEST", 0, absl::ResourceExhaustedError("full"), GetParam());
  fs_.SetCapacity(3'500'000);
  batch->Clear();
  std::string value(900'000, 0);
  for (char& c : value) c = static_cast<char>(random_.Next());
  batch->Put("new", value);
  ASSERT_TRUE(engine_->Write(*batch).ok());
  ASSERT_TRUE(absl::IsResourceExhausted(engine_->Flush()));
  snapshot.reset();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  for (absl::Status flushed = engine_->Flush(); !flushed.ok(); flushed = engine_->Flush()) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline)
        << flushed << "; the engine has " << engine_->ApproximateBytes() << " bytes in "
        << ::testing::PrintToString(fs_.List("/db").value());
    ASSERT_TRUE(fs_.SyncDir("/db").ok());  // deleted files count until then
  }
}

TEST(ReclaimRangeTest, TheLowestKeysGoWithoutARewriteOfTheOthers) {
  MemoryFileSystem fs;
  fs.SetCapacity(64 << 20);
  Random random(1);
  auto engine = *OpenRocksEngine(fs, "/db", {.block_cache_bytes = 1 << 20});
  auto batch = engine->NewBatch();
  for (int i = 0; i < 900; ++i) {
    std::string value(10'000, 0);
    for (char& c : value) c = static_cast<char>(random.Next());
    batch->Put(fmt::format("key{:03}", i), value);
    ASSERT_TRUE(engine->Write(*batch).ok());
    batch->Clear();
  }
  ASSERT_TRUE(engine->Flush().ok());
  // A compaction that began on the large disk could fill the small one.
  engine.reset();
  ASSERT_TRUE(fs.SyncDir("/db").ok());  // deleted files count until then
  fs.SetCapacity(11'000'000);
  engine = *OpenRocksEngine(fs, "/db", {.block_cache_bytes = 1 << 20});
  batch->DeleteRange("a", "key4");
  batch->Put("z", "");
  ASSERT_TRUE(engine->Write(*batch).ok() && engine->Flush().ok());
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (engine->ApproximateBytes() > 6'000'000) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline) << engine->ApproximateBytes();
    ASSERT_TRUE(fs.SyncDir("/db").ok());
    std::this_thread::yield();
  }
  std::string value;
  EXPECT_TRUE(*engine->Get("key400", &value));
}

TEST(AmpleRoomTest, ReclaimingBeginsBeforeASmallDiskRefusesWrites) {
  constexpr uint64_t kMebibyte = 1 << 20;
  EXPECT_GT(AmpleRoomOn(32 * kMebibyte), 12 * kMebibyte);
  EXPECT_GT(AmpleRoomOn(96 * kMebibyte), 24 * kMebibyte);
  EXPECT_GT(AmpleRoomOn(180 * kMebibyte), 40 * kMebibyte);
  EXPECT_EQ(AmpleRoomOn(1000 * kMebibyte), 200 * kMebibyte);
}

// They lie in files of their own, each with one that stays and has to move.
TEST(ReclaimLargeTest, TheirRoomIsGivenBackOnADiskThatFillsUp) {
  constexpr int kFiles = 12, kPerFile = 4;
  MemoryFileSystem fs;
  Random random(1);
  const auto engine = *OpenRocksEngine(fs, "/db", {.block_cache_bytes = 1 << 20});
  auto batch = engine->NewBatch();
  for (int i = 0; i < kFiles * kPerFile; ++i) {
    std::string value(100'000, 0);
    for (char& c : value) c = static_cast<char>(random.Next());
    batch->Put(fmt::format("key{:03}", i), value);
    if (i % kPerFile < kPerFile - 1) continue;
    ASSERT_TRUE(engine->Write(*batch).ok() && engine->Flush().ok());
    batch->Clear();
  }
  const uint64_t all = engine->ApproximateBytes();
  fs.SetCapacity(all + all / 10);
  for (int i = 0; i < kFiles * kPerFile; ++i) {
    if (i % kPerFile > 0) batch->Delete(fmt::format("key{:03}", i));
  }
  ASSERT_TRUE(engine->Write(*batch).ok() && engine->Flush().ok());
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (engine->ApproximateBytes() > all * 9 / 10) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline) << engine->ApproximateBytes();
    std::this_thread::yield();
  }
}

}  // namespace
}  // namespace kdb::rocks
