// Moves between groups whose log times differ, because clocks were ahead.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/exec/keyspace/slot_audit.h"
#include "pkg/kv/moves/move_fixture_test.h"

namespace kdb::kv {
namespace {

constexpr int64_t kMoveLeadMs = 365 * int64_t{86'400'000};

class TimedMoveTest : public MoveTest {
 protected:
  TimedMoveTest() { move_.sends_clock = true; }

  void Pass(int64_t ms) {
    wall_ms_ += ms;
    for (TestGroup* group : {&a_, &b_}) group->log.now_ms = group->calendar.LogOf(wall_ms_);
  }
  absl::Status Audit(TestGroup& group) const {
    exec::SlotAudit audit;
    for (const auto& [key, value] : group.Records(moving_)) audit.Add(key, value);
    return audit.Check(moving_, group.Record(moving_).keys, group.Record(moving_).expires);
  }
  int64_t TargetTimeMs() { return b_.replica.state().stats().log_time_ms; }

  int64_t wall_ms_ = kNoon;
};

// The parameter says whether the source is a year ahead, or the target.
class OneAheadMoveTest : public TimedMoveTest, public ::testing::WithParamInterface<bool> {
 protected:
  OneAheadMoveTest() {
    (GetParam() ? a_ : b_).calendar = {kNoon, kMoveLeadMs};
    Pass(0);
  }
};
INSTANTIATE_TEST_SUITE_P(SourceOrTarget, OneAheadMoveTest, ::testing::Bool());

TEST_P(OneAheadMoveTest, KeysAndFieldsKeepTheirTimeThroughAllPasses) {
  for (const char* line : {"SET {m}same v EX 100", "SET {m}later v EX 10", "SET {m}kept v EX 10",
                           "SET {m}deleted v EX 10", "SET {m}gone v PX 500", "HSET {m}h f v g v",
                           "HEXPIRE {m}h 30 FIELDS 2 f g"}) {
    a_.Run(line);
  }
  move_.Begin();
  move_.Pass();
  for (const char* line :
       {"EXPIRE {m}later 200", "PERSIST {m}kept", "DEL {m}deleted", "HEXPIRE {m}h 20 FIELDS 1 g"}) {
    a_.Run(line);
  }
  Pass(1000);
  move_.Freeze();
  move_.Complete();
  EXPECT_EQ(Audit(b_), absl::OkStatus());
  EXPECT_LE(TargetTimeMs(), b_.calendar.LogOf(wall_ms_) + 1);
  EXPECT_EQ(b_.Read("TTL {m}same"), ":99\r\n");
  EXPECT_EQ(b_.Read("TTL {m}later"), ":199\r\n");
  EXPECT_EQ(b_.Read("TTL {m}kept"), ":-1\r\n");
  EXPECT_EQ(b_.Read("EXISTS {m}gone {m}deleted"), ":0\r\n");
  Pass(18'500);
  EXPECT_EQ(b_.Read("HLEN {m}h"), ":2\r\n");
  Pass(1000);
  EXPECT_EQ(b_.Read("HLEN {m}h"), ":1\r\n");
  Pass(200'000);
  b_.log.Add(EntryKind::kExpireKeys);
  b_.Apply();
  EXPECT_EQ(b_.Record(moving_).keys, 1);
  EXPECT_EQ(Audit(b_), absl::OkStatus());
}

TEST_P(OneAheadMoveTest, AHiddenKeyStaysHiddenInATargetThatLags) {
  a_.Run("SET {m}gone v PX 300");
  move_.Begin();
  a_.log.now_ms += 300;
  move_.Freeze();
  move_.Complete();
  EXPECT_EQ(b_.Read("EXISTS {m}gone"), ":0\r\n");
}

TEST_P(OneAheadMoveTest, BothGroupsHoldTheSameKeysAfterwards) {
  a_.Run("SET {m}gone v PX 1");
  Pass(5);
  a_.Run("kdb.sethold for 60");
  b_.log.now_ms += 300;
  b_.log.Own({staying_});
  const std::string hold = b_.Run("kdb.sethold for 60");
  Pass(2000);
  a_.Run("SET {m}held v PXAT 1");
  b_.Run("SET {s}held v PXAT 1");
  move_.RunAll();
  EXPECT_EQ(b_.Read("EXISTS {m}held {s}held"), ":2\r\n");
  EXPECT_EQ(b_.Read("EXISTS {m}gone"), ":0\r\n");
  EXPECT_EQ(b_.Run("kdb.hold").substr(0, 20), hold.substr(0, 20));
}

TEST_P(OneAheadMoveTest, AnEmptyTargetTakesTheHoldWithItsWallTime) {
  const std::string hold = a_.Run("kdb.sethold for 60");
  Pass(2000);
  a_.Run("SET {m}held v PXAT 1");
  move_.RunAll();
  EXPECT_EQ(b_.Read("EXISTS {m}held"), ":1\r\n");
  EXPECT_EQ(b_.Run("kdb.hold").substr(0, 20), hold.substr(0, 20));
  Pass(59'000);
  EXPECT_EQ(b_.Read("EXISTS {m}held"), ":0\r\n");
}

TEST_F(TimedMoveTest, RightGroupsExchangeTheSameBytes) {
  a_.Run("XADD {m}s * f v");
  a_.Run("SET {m}k v EX 100");
  move_.RunAll();
  EXPECT_EQ(b_.Records(moving_), a_.Records(moving_));
}

TEST_F(TimedMoveTest, AJumpAfterTheSealDoesNotSpread) {
  a_.Run("SET {m}k v EX 100");
  move_.Begin();
  move_.Freeze();
  move_.Pass();
  ASSERT_EQ(b_.Import(move_.Of(wire::ImportKind::kSeal)), "OK");
  b_.replica.Reopen();
  a_.log.now_ms += kMoveLeadMs;
  ASSERT_NE(a_.Step(move_.Of(MoveStep::Kind::kHandOver)), 0);
  ASSERT_EQ(b_.Import(move_.Of(wire::ImportKind::kOwn)), "OK");
  EXPECT_EQ(TargetTimeMs(), kNoon);
  EXPECT_EQ(b_.Read("TTL {m}k"), ":100\r\n");
}

TEST_F(TimedMoveTest, ALaterAttemptWithoutAClockConvertsNothing) {
  a_.Run("SET {m}k v EX 100");
  b_.calendar = {kNoon, 60'000};
  move_.Begin();
  move_.sends_clock = false;
  move_.RunAll();
  EXPECT_EQ(b_.Records(moving_), a_.Records(moving_));
}

}  // namespace
}  // namespace kdb::kv
