#include "pkg/server/anchors/anchor.h"

#include <gtest/gtest.h>

namespace kdb::server {
namespace {

using raft::LogTimeReading;

class AnchorTest : public ::testing::Test {
 protected:
  static constexpr int64_t kLogMs = 1'700'000'000'000;
  static constexpr int64_t kWeekMs = 7 * int64_t{86'400'000};

  AnchorTest() { anchor_.Renew({4, 70, kLogMs}, now_); }
  void Pass(int64_t ms) {
    now_.since_boot_us += ms * 1000;
    now_.wall_ms += ms;
  }

  MachineTime now_{.boot_id = 9, .since_boot_us = 5'000'000, .wall_ms = kLogMs - 52 * kWeekMs};
  Anchor anchor_;
};

TEST_F(AnchorTest, WithinABootTheWallClockDoesNotCount) {
  Pass(25'000);
  now_.wall_ms += kWeekMs;
  EXPECT_EQ(anchor_.At(now_), (LogTimeReading{4, 70, kLogMs + 25'000}));
}

TEST_F(AnchorTest, AfterARebootTheWallClocksDifferenceCounts) {
  now_ = {.boot_id = 10, .since_boot_us = 9'000'000, .wall_ms = now_.wall_ms + kWeekMs};
  EXPECT_EQ(anchor_.At(now_), (LogTimeReading{0, 0, kLogMs + kWeekMs}));
  now_.wall_ms = 0;
  EXPECT_EQ(anchor_.At(now_), (LogTimeReading{0, 0, kLogMs}));
}

TEST_F(AnchorTest, AnUptimeThatWentBackCountsAsAReboot) {
  now_.since_boot_us -= 1;
  EXPECT_EQ(anchor_.At(now_).term, 0u);
}

TEST_F(AnchorTest, ALateMessageCostsLittleOfItsDelay) {
  Pass(3000);
  anchor_.Renew({4, 60, kLogMs + 50}, now_);
  EXPECT_EQ(anchor_.At(now_), (LogTimeReading{4, 70, kLogMs + 2944}));
  anchor_.Renew({4, 71, kLogMs + 3000}, now_);
  EXPECT_EQ(anchor_.At(now_), (LogTimeReading{4, 71, kLogMs + 3000}));
}

TEST_F(AnchorTest, OneReadingCorrectsTheDriftOfAnHour) {
  Pass(3'600'720);
  anchor_.Renew({4, 71, kLogMs + 3'600'000}, now_);
  EXPECT_EQ(anchor_.At(now_), (LogTimeReading{4, 71, kLogMs + 3'600'000}));
}

TEST_F(AnchorTest, AnotherLeadersReadingReplacesIt) {
  Pass(3000);
  anchor_.Renew({5, 65, kLogMs + 50}, now_);
  EXPECT_EQ(anchor_.At(now_), (LogTimeReading{5, 65, kLogMs + 50}));
}

TEST_F(AnchorTest, NonsenseIsIgnored) {
  const Anchor before = anchor_;
  for (const int64_t ms : {int64_t{0}, int64_t{-1}, INT64_MAX}) anchor_.Renew({5, 80, ms}, now_);
  anchor_.Renew({0, 80, kLogMs}, now_);
  EXPECT_EQ(anchor_, before);
  EXPECT_EQ(Anchor().At(now_), LogTimeReading());
}

TEST_F(AnchorTest, OnlyItsOwnBytesDecode) {
  const std::string bytes = anchor_.Encode();
  EXPECT_EQ(Anchor::Decode(bytes), anchor_);
  EXPECT_EQ(Anchor::Decode(bytes.substr(1)), std::nullopt);
  EXPECT_EQ(Anchor::Decode(bytes + "x"), std::nullopt);
  EXPECT_EQ(Anchor::Decode(std::string(bytes.size(), '\x7f')), std::nullopt);
}

}  // namespace
}  // namespace kdb::server
