// Clocks jump on either side, and ops of a killed replayer arrive late.
#include "pkg/backup/standby/fixture_test.h"
#include "pkg/routing/router_options.h"

namespace kdb::backup {
namespace {

class StandbyTimingTest : public StandbyTest {
 protected:
  void FollowForAWhile() {
    for (int i = 0; i < 3; ++i) {
      Pass(3);
      CatchUp();
    }
  }
  void SetExpiring(const std::string& key, int64_t log_time_ms) {
    ASSERT_EQ(cluster_.Run(fmt::format("SET {} v PXAT {}", key, log_time_ms)), "+OK\r\n");
  }
  void Promote() {
    ASSERT_TRUE(Request(catalog::Standby::FORCED).ok());
    ASSERT_EQ(StepUntilIdle(), Outcome::kPromoted) << Problem();
  }
  // Calendars are exact to about a second.
  void ExpectExpiry(const std::string& key, int64_t wall_ms) {
    const int64_t log_ms = std::stoll(standby_.groups.Run("PEXPIRETIME " + key).substr(1));
    EXPECT_LE(std::abs(standby_.calendar.WallOf(log_ms) - wall_ms), 2000) << key;
  }

  const int64_t expires_ms_ = Now() + 5 * kHourMs;
};

TEST_F(StandbyTimingTest, KeepsExpiryTimesAfterTheClockOfAPrimaryGroupHasJumped) {
  SetExpiring(home_, expires_ms_);
  BeginStandby();
  cluster_.group(1).lag_ms = -kHourMs;
  SetExpiring(lent_, exec::LogCalendar(Now(), kHourMs).LogOf(expires_ms_));
  FollowForAWhile();
  EXPECT_EQ(standby_.begun, shard::kSlots + shard::kSlots / 2);
  Promote();
  ExpectExpiry(lent_, expires_ms_);
  ExpectExpiry(home_, expires_ms_);
}

TEST_F(StandbyTimingTest, KeepsExpiryTimesAfterItsOwnClocksHaveJumped) {
  SetExpiring(home_, expires_ms_);
  BeginStandby();
  for (const uint64_t gid : standby_.gids()) standby_.groups.group(gid).lag_ms = -kHourMs;
  standby_.calendar = exec::LogCalendar(Now(), kHourMs);
  FollowForAWhile();
  SetExpiring(lent_, expires_ms_);
  FollowForAWhile();
  EXPECT_EQ(standby_.begun, 2 * shard::kSlots);
  Promote();
  ExpectExpiry(lent_, expires_ms_);
  ExpectExpiry(home_, expires_ms_);
}

TEST_F(StandbyTimingTest, ALateOpOfAKilledRunOverwritesNothing) {
  BeginStandby();
  Write(1, "old");
  ASSERT_TRUE(MarkAfter(1000).ok());
  Replicate();
  standby_.delays_next_put = true;
  replayer_->Step();
  ASSERT_FALSE(standby_.delays_next_put);
  const int64_t not_after_ms = Now() + routing::RouterOptions().deadline.count();
  auto arrives_late = [&] {
    const auto& [gid, argument] = standby_.delayed;
    return standby_.Execute(gid, wire::ImportKind::kPut, argument, not_after_ms).first;
  };

  StartReplayer();
  Write(1, "new");
  ASSERT_TRUE(MarkAfter(not_after_ms - Now()).ok());
  Replicate();
  StepUntilIdle();
  EXPECT_FALSE(arrives_late());  // in its last millisecond
  Pass(3);
  CatchUp();
  EXPECT_TRUE(arrives_late());
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

}  // namespace
}  // namespace kdb::backup
