#include "pkg/net/intake.h"

#include <gtest/gtest.h>

#include <string>

namespace kdb::net {
namespace {

class IntakeTest : public ::testing::Test {
 protected:
  static constexpr Clock::Duration kStart{1};

  std::string woken_;
  Intake intake_{100};
  Intake::Account a_{intake_, [this] { woken_ += 'a'; }};
  Intake::Account b_{intake_, [this] { woken_ += 'b'; }};
  Intake::Account c_{intake_, [this] { woken_ += 'c'; }};
};

TEST_F(IntakeTest, AllReadBelowHalfOfTheLimit) {
  a_.Hold(49);
  EXPECT_TRUE(a_.MayRead() && b_.MayRead() && c_.MayRead());
  EXPECT_EQ(woken_, "");
}

TEST_F(IntakeTest, AboveItTheyTakeTurnsInOrder) {
  a_.Hold(500);
  EXPECT_TRUE(b_.MayRead());
  EXPECT_FALSE(c_.MayRead());
  EXPECT_FALSE(a_.MayRead());
  EXPECT_EQ(intake_.waiting(), 2U);
  b_.EndTurn();
  EXPECT_EQ(woken_, "bc");
  EXPECT_FALSE(a_.MayRead());
  EXPECT_TRUE(c_.MayRead());
}

TEST_F(IntakeTest, NobodyGetsTheTurnWhileMuchFinishedInputIsLeft) {
  a_.Hold(50);
  std::optional<Intake::Charge> charge(std::in_place, intake_, 26);
  EXPECT_FALSE(a_.MayRead());
  charge.reset();
  EXPECT_EQ(woken_, "a");
  EXPECT_TRUE(a_.MayRead());
}

TEST_F(IntakeTest, AllWakeUpWhenThereIsRoomAgain) {
  a_.Hold(60);
  EXPECT_TRUE(a_.MayRead());
  EXPECT_FALSE(b_.MayRead() || c_.MayRead());
  a_.Hold(0);
  EXPECT_EQ(woken_, "abc");
  EXPECT_EQ(intake_.bytes(), 0U);
}

TEST_F(IntakeTest, AStalledAccountPassesItsTurnOnBelowTheLimit) {
  a_.Hold(60);
  EXPECT_TRUE(a_.MayRead());
  EXPECT_FALSE(b_.MayRead());
  EXPECT_FALSE(a_.Stalls(kStart));
  EXPECT_FALSE(a_.Stalls(kStart + Intake::kYieldTime));
  EXPECT_TRUE(b_.MayRead());
}

TEST_F(IntakeTest, AtTheLimitItStallsOnlyIfOthersWaitAndItMakesNoProgress) {
  a_.Hold(100);
  EXPECT_TRUE(a_.MayRead());
  Clock::Duration now = kStart;
  EXPECT_FALSE(a_.Stalls(now));
  EXPECT_FALSE(a_.Stalls(now += Intake::kStallTime));
  EXPECT_FALSE(b_.MayRead());
  a_.NoteProgress(Intake::kLeastProgress);
  EXPECT_FALSE(a_.Stalls(now += Intake::kStallTime));
  EXPECT_FALSE(a_.Stalls(now += Intake::kStallTime, /*excused=*/true));
  EXPECT_TRUE(a_.Stalls(now + Intake::kStallTime));
}

}  // namespace
}  // namespace kdb::net
