#include "pkg/storage/disk_gauge.h"

#include <gtest/gtest.h>

namespace kdb::storage {
namespace {

class DiskGaugeTest : public ::testing::Test, private Clock {
 protected:
  Duration Monotonic() const override { return now_; }
  int64_t WallMillis() const override { return 0; }
  void Read(int count, int microseconds, bool sleeps) {
    for (int i = 0; i < count; ++i) {
      gauge_.Measure([&] {
        now_ += std::chrono::microseconds(microseconds);
        sleeps_ += sleeps ? 1 : 0;
      });
    }
  }

  Duration now_{};
  uint64_t sleeps_ = 0;
  DiskGauge gauge_{*this, [this] { return sleeps_; }};
};

TEST_F(DiskGaugeTest, AFewWaitsMakeItSlowAndManyHitsFast) {
  Read(1001, 5, false);
  Read(20, 1000, true);
  EXPECT_TRUE(gauge_.slow());
  Read(1000, 1000, true);
  Read(4000, 5, false);
  EXPECT_TRUE(gauge_.slow());
  Read(1000, 5, false);
  EXPECT_FALSE(gauge_.slow());
}

TEST_F(DiskGaugeTest, OneHiccupDoesNotCount) {
  Read(1, 1'000'000, true);
  EXPECT_FALSE(gauge_.slow());
}

TEST_F(DiskGaugeTest, ABusyProcessorIsNoSlowDisk) {
  Read(1000, 5000, false);
  EXPECT_FALSE(gauge_.slow());
}

TEST_F(DiskGaugeTest, ShortWaitsAreNotWorthAThread) {
  Read(1000, 40, true);
  EXPECT_FALSE(gauge_.slow());
}

}  // namespace
}  // namespace kdb::storage
