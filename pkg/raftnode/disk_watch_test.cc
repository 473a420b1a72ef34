#include "pkg/raftnode/disk_watch.h"

#include <gtest/gtest.h>

#include "pkg/raftnode/room_forecast.h"

namespace kdb::raftnode {
namespace {

constexpr uint64_t kMebibyte = 1 << 20;

class DiskWatchTest : public ::testing::Test {
 protected:
  DiskLevel At(double percent_used, uint64_t total = 1000 * kMebibyte) {
    const auto used = static_cast<uint64_t>(static_cast<double>(total) * percent_used / 100);
    changed_ = watch_.Update({.total_bytes = total, .available_bytes = total - used});
    return watch_.level();
  }

  DiskWatch watch_{DiskLimits()};
  bool changed_ = false;
};

TEST_F(DiskWatchTest, LevelsOnTheWayUp) {
  EXPECT_EQ(At(84.9), DiskLevel::kRoom);
  EXPECT_FALSE(changed_);
  EXPECT_EQ(At(85.1), DiskLevel::kWarn);
  EXPECT_TRUE(changed_);
  EXPECT_EQ(At(91.9), DiskLevel::kWarn);
  EXPECT_EQ(At(92.1), DiskLevel::kFull);
  EXPECT_EQ(At(98.3), DiskLevel::kFull);
  EXPECT_EQ(At(98.5), DiskLevel::kReserve);  // under 16 MiB
}

TEST_F(DiskWatchTest, TheWayBackHasAMargin) {
  At(99);
  EXPECT_EQ(At(98.1), DiskLevel::kReserve);  // under 20 MiB
  EXPECT_EQ(At(97.9), DiskLevel::kFull);
  EXPECT_EQ(At(90.1), DiskLevel::kFull);
  EXPECT_EQ(At(89.9), DiskLevel::kWarn);
  EXPECT_EQ(At(91.9), DiskLevel::kWarn);
  EXPECT_EQ(At(83.1), DiskLevel::kWarn);
  EXPECT_EQ(At(82.9), DiskLevel::kRoom);
}

TEST_F(DiskWatchTest, TellsOfEveryPercentWhileThereIsLittleRoom) {
  At(50);
  At(70);
  EXPECT_FALSE(changed_);
  At(85.5);
  for (double percent : {86.4, 85.5, 84.6}) {
    At(percent);
    EXPECT_FALSE(changed_) << percent;
  }
  At(86.5);
  EXPECT_TRUE(changed_);
  At(85.6);
  EXPECT_FALSE(changed_);
  At(85.5);
  EXPECT_TRUE(changed_);
}

TEST_F(DiskWatchTest, ASmallDiskHasLittleReserve) {
  EXPECT_EQ(At(50, 30 * kMebibyte), DiskLevel::kReserve);
  EXPECT_EQ(At(30, 30 * kMebibyte), DiskLevel::kRoom);
}

TEST_F(DiskWatchTest, ADiskWithoutASizeIsNotFull) {
  DiskWatch watch({.warn_percent = 1, .full_percent = 1, .min_free_bytes = 0});
  EXPECT_FALSE(watch.Update({.total_bytes = 0, .available_bytes = 0}));
}

TEST(RoomForecastTest, CountsEntriesInTheLogAndInTheState) {
  RoomForecast forecast;
  EXPECT_FALSE(forecast.Space().has_value());
  forecast.Measured({.total_bytes = 1000 * kMebibyte, .available_bytes = 320 * kMebibyte});
  forecast.Logged(100 * kMebibyte);
  forecast.SetUnflushed(100 * kMebibyte);
  EXPECT_EQ(forecast.Space().value_or(FileSystem::Space{}).available_bytes, 120 * kMebibyte);
  EXPECT_TRUE(forecast.stale());
  forecast.Measured({.total_bytes = 1000 * kMebibyte, .available_bytes = 220 * kMebibyte});
  EXPECT_EQ(forecast.Space().value_or(FileSystem::Space{}).available_bytes, 120 * kMebibyte);
  EXPECT_FALSE(forecast.stale());
  forecast.SetUnflushed(500 * kMebibyte);
  EXPECT_EQ(forecast.Space().value_or(FileSystem::Space{1, 1}).available_bytes, 0);
}

TEST_F(DiskWatchTest, Says) {
  At(92.5);
  EXPECT_EQ(watch_.Describe(), "92.5 % of the disk used, 75 MiB free");
}

}  // namespace
}  // namespace kdb::raftnode
