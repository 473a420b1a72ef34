// The hold on expiry as a group's state, and in moves.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/moves/move_fixture_test.h"

namespace kdb::kv {
namespace {

constexpr char kHeldValue[] = "$1\r\nv\r\n";
constexpr char kNoValue[] = "$-1\r\n";

class HoldTest : public ReplicaTest {
 protected:
  HoldTest() {
    log_.RaiseLevel();
    Run("SET k v PX 10");
  }
};

TEST_F(HoldTest, AnExtensionKeepsTheStart) {
  Run("kdb.sethold for 1");
  log_.now_ms += 900;
  EXPECT_EQ(Run("kdb.sethold for 2"), fmt::format("*2\r\n:{}\r\n:2000\r\n", kNoon));
  EXPECT_EQ(Read("GET k", kNoon + 2899), kHeldValue);
}

TEST_F(HoldTest, ItSurvivesARestartAndKeepsTheLeaderFromSteps) {
  Run("kdb.sethold for 1");
  log_.now_ms += 500;
  replica_.Reopen();
  log_.Add(EntryKind::kExpireKeys);
  Apply();
  EXPECT_EQ(Read("GET k"), kHeldValue);
  EXPECT_FALSE(replica_.state().MayHaveExpired(kNoon + 999));
  EXPECT_TRUE(replica_.state().MayHaveExpired(kNoon + 1000));
  Run("kdb.sethold for 0");
  EXPECT_TRUE(replica_.state().MayHaveExpired(log_.now_ms));
  EXPECT_EQ(Read("GET k"), kNoValue);
}

TEST_F(HoldTest, AnEndByTheLocalClockNeedsATick) {
  Run("kdb.sethold for 1");
  log_.now_ms += 500;
  Run("SET other v");
  EXPECT_EQ(Read("GET k", kNoon + 1000), kNoValue);
  EXPECT_TRUE(needs_tick_);
  EXPECT_EQ(Read("GET k", kNoon + 1000, ExpiredKeys::kShow), kHeldValue);
  EXPECT_FALSE(needs_tick_);
}

TEST_F(HoldTest, AReadOfAnOlderSnapshotHidesNoHeldKey) {
  replica_.engine().after_snapshot = [this, first = true]() mutable {
    if (!std::exchange(first, false)) return;
    Run("kdb.sethold for 1");
    log_.now_ms += 500;
    Run("SET other v");
  };
  EXPECT_EQ(Read("GET k", kNoon, ExpiredKeys::kShow), kHeldValue);
  EXPECT_EQ(log_.now_ms, kNoon + 500);
}

TEST_F(HoldTest, ATransactionThatIsTakenBackLeavesNoHold) {
  Run("SETRANGE big 5000 x");
  wire::Op op = TransactionOp({"kdb.sethold for 1", "GET big"});
  ++seq_;
  log_.Add(EntryKind::kStampedBatch,
           EncodeBatchStamp({.max_op_bytes = 2000}) + EncodedBatch({session_, seq_, seq_}, {op}));
  EXPECT_THAT(Apply(), ::testing::HasSubstr("-ERR"));
  EXPECT_EQ(replica_.state().stats().hold, exec::ExpiryHold());
}

TEST(HoldDigestTest, ItIsInTheDigestAndTheHash) {
  TestGroup longer, shorter;
  longer.Run("kdb.sethold from 5");
  shorter.Run("kdb.sethold from 6");
  EXPECT_NE(longer.replica.Digest(), shorter.replica.Digest());
  TestGroup first, second;
  // Both get the same replies, and only the time of the last change differs.
  for (TestGroup* group : {&first, &second}) group->Run("kdb.sethold for 9");
  first.log.now_ms = second.log.now_ms = kNoon + 1;
  EXPECT_EQ(first.Run("kdb.sethold from 0"), second.Run("kdb.hold"));
  EXPECT_NE(first.replica.state().stats().digest, second.replica.state().stats().digest);
}

class HoldMoveTest : public MoveTest {
 protected:
  void Pass(int64_t ms) { a_.log.now_ms = b_.log.now_ms += ms; }
};

TEST_F(HoldMoveTest, ANewGroupTakesTheHoldWithItsSlots) {
  a_.Run("SET {m}gone v PX 5");
  a_.Run("SET {m}held v PX 20");
  move_.Begin();
  move_.Pass();
  Pass(10);
  a_.Run("kdb.sethold for 60");
  Pass(100);
  move_.Freeze();
  move_.Complete();
  EXPECT_EQ(b_.Read("kdb.hold"), a_.Read("kdb.hold"));
  EXPECT_EQ(b_.Read("GET {m}held"), kHeldValue);
  EXPECT_EQ(b_.Read("GET {m}gone"), kNoValue);
}

TEST_F(HoldMoveTest, AGroupWithoutSlotsForgetsAHoldThatWasReleasedMeanwhile) {
  b_.Run("kdb.sethold for 60");
  Pass(10);
  a_.Run("kdb.sethold for 0");
  move_.RunAll();
  EXPECT_EQ(b_.Read("kdb.hold"), "*2\r\n:0\r\n:0\r\n");
}

TEST_F(HoldMoveTest, AKeyThatTheSourceHasHiddenStaysHiddenUnderTheTargetsHold) {
  b_.log.Own({shard::SlotOf("other")});
  b_.Run("kdb.sethold for 60");
  a_.Run("SET m v PX 10");
  Pass(100);
  EXPECT_EQ(a_.Run("GET m"), kNoValue);
  move_.RunAll();
  EXPECT_EQ(b_.Read("GET m"), kNoValue);
  EXPECT_EQ(b_.Read("kdb.hold"), fmt::format("*2\r\n:{}\r\n:59900\r\n", kNoon + 100));
}

}  // namespace
}  // namespace kdb::kv
