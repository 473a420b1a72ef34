#include "pkg/migrate/follow/progress.h"

#include <gtest/gtest.h>

#include <chrono>

#include "pkg/testing/manual.h"

namespace kdb::migrate::follow {
namespace {

TEST(MeterTest, ShowsTheLagAndEstimatesTheRest) {
  testing::ManualClock clock;
  Meter meter(clock);
  meter.Enter(Phase::kLoading);
  EXPECT_EQ(LineOf(meter.Measure(100, 0)), "loading: lag 100 bytes, 0.0 s");
  clock.now += std::chrono::seconds(10);
  meter.Advance(1, 4);
  EXPECT_EQ(LineOf(meter.Measure(900, 0)), "loading: 25%, lag 900 bytes, 10.0 s; about 30 s left");
  meter.Enter(Phase::kFollowing);
  EXPECT_EQ(LineOf(meter.Measure(900, 0)), "following: lag 900 bytes, 10.0 s");
  clock.now += std::chrono::seconds(2);
  EXPECT_EQ(LineOf(meter.Measure(1000, 400)), "following: lag 600 bytes, 2.0 s; about 4 s left");
  meter.Enter(Phase::kCaughtUp);
  EXPECT_EQ(LineOf(meter.Measure(1000, 1000)), "caught-up: lag 0 bytes, 0.0 s");
  EXPECT_EQ(meter.Measure(2000, 1000).phase, Phase::kCaughtUp);
  clock.now += std::chrono::seconds(6);
  EXPECT_EQ(meter.Measure(2000, 1000).phase, Phase::kFollowing);
}

}  // namespace
}  // namespace kdb::migrate::follow
