// A demoted primary loses writes in a quorum-loss recovery. Its standby must keep them.
#include "pkg/backup/standby/fixture_test.h"

namespace kdb::backup {
namespace {

class FinalPointTest : public StandbyTest {
 protected:
  static constexpr uint64_t kIndex = 40;

  FinalPointTest() {
    BeginStandby();
    Write(1, "last");
    cluster_.catalog.mutable_demotion()->set_index(kIndex);
    cluster_.catalog.mutable_demotion()->set_successor(standby_.id());
    CloseFor(kIndex);
    Idle(1);
    final_ms_ = Now();
    final_ = cluster_.Served();
    cluster_.catalog.mutable_demotion()->set_final_ms(final_ms_);
  }

  void CloseFor(uint64_t index) {
    for (const uint64_t gid : {1, 2}) cluster_.group(gid).closed_for = index;
  }
  void Idle(int seconds) {
    for (int i = 0; i < seconds; ++i) ASSERT_EQ(MarkAfter(1000), absl::OkStatus());
    Replicate();
  }
  // A slot goes to another group without its last write.
  void Rescue() {
    cluster_.catalog.mutable_rescue();
    cluster_.Run("DEL " + lent_);
    cluster_.Move(lent_slot_, 1, 2);
    Idle(2);
    cluster_.catalog.clear_rescue();
    Idle(2);
  }
  ::testing::AssertionResult PlannedGives(const Records& wanted) {
    StepUntilIdle();
    EXPECT_EQ(Request(catalog::Standby::PLANNED), absl::OkStatus());
    return PromotesTo(wanted);
  }

  int64_t final_ms_ = 0;
  Records final_;
};

TEST_F(FinalPointTest, TheLagStaysSmallWhileTheGroupsStayTheSame) {
  Idle(5);
  CatchUp();
  LoseVolume();
  Idle(1);
  CatchUp();
}

TEST_F(FinalPointTest, AStandbyThatLagsStopsBeforeTheRescue) {
  Rescue();
  StepUntilIdle();
  EXPECT_THAT(ProblemAfterWait(), ::testing::HasSubstr("stays at the primary's final"));
  EXPECT_EQ(Reached(), final_ms_);
  EXPECT_TRUE(PlannedGives(final_));
}

TEST_F(FinalPointTest, ABackupAfterAGapDoesNotReplaceIt) {
  CatchUp();
  Rescue();
  Write(2, "unarchived", 3);
  cluster_.group(2).cut = End(2);
  Pass(3);
  EXPECT_NE(BackUpIfNeeded(), "");
  Idle(2);
  EXPECT_TRUE(PlannedGives(final_));
}

TEST_F(FinalPointTest, AStandbyThatFillsAfterTheRescueTakesTheFirstFinalPoint) {
  Rescue();
  LoseVolume();
  EXPECT_TRUE(PlannedGives(final_));
}

TEST_F(FinalPointTest, ARecoveryOfMetaThatForgetsTheSuccessorDoesNotPreventThePromotion) {
  cluster_.catalog.mutable_demotion()->clear_successor();
  Idle(2);
  EXPECT_TRUE(PlannedGives(final_));
}

TEST_F(FinalPointTest, TheStandbyFollowsAgainAfterAnUndo) {
  Rescue();
  StepUntilIdle();
  Idle(200);
  StepUntilIdle();
  cluster_.catalog.clear_demotion();
  CloseFor(0);
  Pass(3);
  CatchUp();
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

}  // namespace
}  // namespace kdb::backup
