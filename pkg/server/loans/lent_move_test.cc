// Moves of slots that are lent, and of a home's last slots.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/server/loans/loan_fixture_test.h"

namespace kdb::server {
namespace {

using namespace std::chrono_literals;

class LentMoveTest : public AbandonedRoundTest {
 protected:
  // Runs `act` once, just before the group freezes slots.
  void BeforeFreeze(uint64_t gid, std::function<void()> act) {
    group(gid).before_step = [act = std::move(act)](const kv::MoveStep& step) mutable {
      if (step.kind != kv::MoveStep::Kind::kFreeze || act == nullptr) return;
      std::exchange(act, nullptr)();
    };
  }
  bool IsFrozen(uint64_t gid, std::string_view key) {
    return group(gid).StateOf(shard::SlotOf(key)) == kv::SlotState::kFrozen;
  }
  double GivenUp() { return Counted("kdb_move_attempts_given_up_total"); }
};

TEST_F(LentMoveTest, AReturnToAFrozenSlotReachesTheTargetWithItsCountsAndRevButNotTheHomesTime) {
  for (int i = 0; i < 100; ++i) group(2).Run({"SET", "b", "old"});
  group(2).clock.JumpWall(800);
  Attempt attempt = Begin(2);
  BeforeFreeze(1, [&] {
    Lend(attempt, "{a}created");
    EXPECT_EQ(RunAtHome(attempt, "b"), wire::LoanCode::kDone);
  });
  Plan(3, {"a"});
  ASSERT_TRUE(RunUntil([this] { return IsFrozen(1, "a"); }));
  loop_.RunFor(100ms);
  Return(attempt, 1);
  ASSERT_TRUE(RunToTheEnd());
  const kv::ShardStats home = group(2).state().stats();
  const kv::ShardStats target = group(3).state().stats();
  EXPECT_GE(target.rev, home.rev);
  EXPECT_LE(target.log_time_ms, group(3).LogNowMs());
  EXPECT_EQ(target.keys, 3);
  EXPECT_EQ(ValueOf("{a}created"), "new");
  EXPECT_EQ(GivenUp(), 0);
}

TEST_F(LentMoveTest, SlotsAreNotFrozenWhileADeadProxysLoanIsSettled) {
  Committed();
  loop_.RunFor(300ms);
  Plan(3, {"a", "d"});
  loop_.RunFor(650ms);
  EXPECT_THAT(group(1).steps, ::testing::ElementsAre(kv::MoveStep::Kind::kExport));
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(ValueOf("a"), "new");
  EXPECT_EQ(GivenUp(), 0);
}

TEST_F(LentMoveTest, ALoanThatOutlastsTheFreezeCostsOneAttempt) {
  BeforeFreeze(1, [this] { Committed(); });
  Plan(3, {"a", "d"});
  ASSERT_TRUE(RunUntil([this] { return IsFrozen(1, "d"); }));
  loop_.RunFor(510ms);
  EXPECT_EQ(ValueOf("d"), "old");
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(ValueOf("a"), "new");
  EXPECT_EQ(GivenUp(), 1);
}

TEST_F(LentMoveTest, AStuckLoanIsReportedAndHoldsUpNoOtherMove) {
  Committed();
  group(2).down = true;
  group(2).term = 0;
  loop_.RunFor(300ms);
  Plan(3, {"a"});
  Plan(3, {"d"});
  loop_.RunFor(30s);
  EXPECT_EQ(OwnerOf("d"), 3);
  ASSERT_EQ(group(1).reports.size(), 1);
  EXPECT_EQ(group(1).reports[0].progress().waits_for(),
            "the end of a cross-shard transaction, which needs group 2");
  EXPECT_EQ(GivenUp(), 1) << "it does not copy the slots again and again";
  group(2).down = false;
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(ValueOf("a"), "new");
}

TEST_F(LentMoveTest, AHomeKeepsItsLastSlotUntilItsDecisionsAreDelivered) {
  BeforeFreeze(2, [this] { Committed(); });
  group(1).down = true;
  Plan(3, {"b"}, /*from=*/2);
  loop_.RunFor(30s);
  EXPECT_EQ(OwnerOf("b"), 2);
  EXPECT_EQ(ValueOf("b"), "new") << "it is served meanwhile";
  group(1).down = false;
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(OwnerOf("b"), 3);
  EXPECT_EQ(ValueOf("a"), "new");
}

}  // namespace
}  // namespace kdb::server
