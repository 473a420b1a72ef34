// What the watch excuses, in a cluster of two groups with three members each.
#include "pkg/testing/sim/expiry/bounds_watch.h"

#include <gtest/gtest.h>

#include "pkg/base/check.h"

namespace kdb::sim {
namespace {

class BoundsWatchTest : public ::testing::Test {
 protected:
  BoundsWatchTest() {
    KDB_CHECK(cluster_.Boot());
    Pass(std::chrono::seconds(8));  // hash checks give the members entries, and so anchors
  }

  static Scenario TwoGroups() {
    Scenario scenario;
    scenario.metas = 1;
    scenario.shards = 2;
    scenario.proxies = 0;
    return scenario;
  }

  void Pass(std::chrono::milliseconds span) {
    constexpr std::chrono::milliseconds kStep{20};
    for (; span.count() > 0; span -= kStep) {
      world_.loop.RunFor(kStep);
      watch_.Look();
    }
  }
  SimServer& Server(size_t i) { return *cluster_.shard().servers()[i]; }
  int64_t Most(const Timeline& timeline) const { return timeline.Max({}, world_.loop.Now()); }
  const ExpiryBounds::Group& GroupBounds(uint64_t gid) { return world_.expiry.groups.at(gid); }
  void RestartAll(End how) {
    for (size_t i = 0; i < 3; ++i) Server(i).Stop(how);
    Pass(std::chrono::seconds(3));
    for (size_t i = 0; i < 3; ++i) Server(i).Start();
    Pass(std::chrono::seconds(5));
  }

  World world_{TwoGroups(), false};
  Cluster cluster_{world_};
  BoundsWatch watch_{world_, cluster_};
};

TEST_F(BoundsWatchTest, OnlyMostClocksOfAGroupCount) {
  EXPECT_TRUE(world_.expiry.watched);
  Server(0).machine().clock.JumpWall(9000);
  Pass(std::chrono::seconds(1));
  EXPECT_EQ(Most(GroupBounds(1).moved_ms), 0);
  Server(1).machine().clock.JumpWall(4000);
  Pass(std::chrono::seconds(1));
  EXPECT_EQ(Most(GroupBounds(1).moved_ms), 4000);
  EXPECT_EQ(Most(GroupBounds(2).moved_ms), 0);
  EXPECT_EQ(Most(world_.expiry.skew_ms), 4000);
}

TEST_F(BoundsWatchTest, AMinorityCountsOnlyAfterARebootAndAJumpOfMostClocks) {
  Server(0).machine().clock.JumpWall(9000);
  RestartAll(End::kPowerOff);
  EXPECT_EQ(Most(GroupBounds(1).moved_ms), 0);
  Pass(std::chrono::seconds(8));
  Server(1).machine().clock.JumpWall(4000);
  RestartAll(End::kKill);
  EXPECT_EQ(Most(GroupBounds(1).moved_ms), 4000);
  RestartAll(End::kPowerOff);
  EXPECT_EQ(Most(GroupBounds(1).moved_ms), 9000);
}

TEST_F(BoundsWatchTest, AMinorityDoesNotCountAfterMostClocksWereSetBack) {
  Server(0).machine().clock.JumpWall(9000);
  Server(1).machine().clock.JumpWall(-2000);
  Server(2).machine().clock.JumpWall(-2000);
  RestartAll(End::kPowerOff);
  EXPECT_EQ(Most(GroupBounds(1).moved_ms), 2000);
}

TEST_F(BoundsWatchTest, DriftAddsUp) {
  Server(0).machine().SetDrift(10'000);
  Pass(std::chrono::seconds(2));
  EXPECT_EQ(Most(GroupBounds(1).moved_ms), 20);
}

TEST_F(BoundsWatchTest, ALagNeedsARebootAndASlowClock) {
  RestartAll(End::kPowerOff);
  Pass(std::chrono::seconds(8));
  Server(0).machine().clock.JumpWall(-60'000);
  RestartAll(End::kKill);
  EXPECT_EQ(Most(GroupBounds(1).lag_ms), 0);
  // The new leader has applied no stamp of its own when it is first seen.
  RestartAll(End::kPowerOff);
  EXPECT_GT(Most(GroupBounds(1).lag_ms), 0);
}

}  // namespace
}  // namespace kdb::sim
