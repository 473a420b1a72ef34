// The judge and its bounds, on lives that are made up.
#include "pkg/testing/sim/expiry/judge.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// The value lies in slot 1 of group 1. It was sent at 10 s with a TTL of 20 s, and answered 100 ms
// later. Slot 2 belongs to group 2.
class TtlJudgeTest : public ::testing::Test {
 protected:
  TtlJudgeTest() {
    bounds_.watched = true;
    bounds_.owners[1].Set(seconds(0), 1);
    bounds_.owners[2].Set(seconds(0), 2);
  }

  static Sighting Missing(int64_t at_ms) { return {milliseconds(at_ms), milliseconds(at_ms)}; }
  static Sighting Present(int64_t at_ms, std::optional<int64_t> told_ms = {}) {
    return {milliseconds(at_ms), milliseconds(at_ms), true, told_ms};
  }
  std::string Judge(std::vector<Sighting> sightings) {
    life_.sightings = std::move(sightings);
    return JudgeLife(life_, bounds_, flushes_);
  }

  ExpiryBounds bounds_;
  std::vector<FlushSpan> flushes_;
  TtlLife life_{
      .name = "k",
      .write = {
          .slots = {1}, .sent = seconds(10), .answered = milliseconds(10'100), .ttl = seconds(20)}};
};

TEST_F(TtlJudgeTest, AValueLastsItsTtlLessAThousandth) {
  EXPECT_THAT(Judge({Present(11'000), Missing(29'975)}), IsEmpty());
  EXPECT_EQ(Judge({Missing(29'970)}),
            "a value expires 5 ms too early: k, sent at 10000 ms with a TTL of 20000 ms, read at "
            "29970 ms");
}

TEST_F(TtlJudgeTest, ASlowReadMayHaveRunAtEitherEnd) {
  EXPECT_THAT(Judge({{seconds(11), seconds(30), false}}), IsEmpty());
  EXPECT_THAT(Judge({{seconds(11), seconds(90), true}}), IsEmpty());
}

TEST_F(TtlJudgeTest, PttlShowsWhatWillHappen) {
  EXPECT_THAT(Judge({Present(15'000, 15'000)}), IsEmpty());
  EXPECT_THAT(Judge({Present(15'000, 14'000)}), HasSubstr("975 ms too early"));
  EXPECT_THAT(Judge({Present(15'000, 19'000)}), HasSubstr("too late"));
  EXPECT_THAT(Judge({Present(15'000, -1)}), HasSubstr("has lost its TTL"));
}

TEST_F(TtlJudgeTest, AValueIsGoneByTheLateBound) {
  EXPECT_THAT(Judge({Present(32'600)}), IsEmpty());
  EXPECT_THAT(Judge({Present(32'700)}), HasSubstr("80 ms too late"));
  bounds_.skew_ms.Set(seconds(20), 1000);
  EXPECT_THAT(Judge({Present(33'600)}), IsEmpty());
  EXPECT_THAT(Judge({Present(33'700)}), HasSubstr("too late"));
}

TEST_F(TtlJudgeTest, ACrossingMayPad) {
  life_.write.slots = {1, 2};
  life_.write.carried = seconds(1);
  EXPECT_THAT(Judge({Present(35'600)}), IsEmpty());
  EXPECT_THAT(Judge({Present(35'700)}), HasSubstr("too late"));
  EXPECT_THAT(Judge({Missing(29'950)}), IsEmpty());
  EXPECT_THAT(Judge({Missing(29'940)}), HasSubstr("too early"));
}

TEST_F(TtlJudgeTest, NoValueComesBackEvenWithoutBounds) {
  bounds_.watched = false;
  EXPECT_THAT(Judge({Missing(12'000)}), IsEmpty());
  EXPECT_THAT(Judge({Missing(12'000), Present(12'001)}), HasSubstr("has come back"));
}

TEST_F(TtlJudgeTest, OnlyItsOwnGroupsClocksExcuseALoss) {
  bounds_.groups[2].moved_ms.Set(seconds(12), 5000);
  EXPECT_THAT(Judge({Missing(26'000)}), HasSubstr("too early"));
  life_.write.slots = {1, 2};
  EXPECT_THAT(Judge({Missing(26'000)}), IsEmpty());
  EXPECT_THAT(Judge({Missing(24'000)}), HasSubstr("too early"));
}

TEST_F(TtlJudgeTest, ALaterJumpExcusesNothing) {
  bounds_.groups[1].moved_ms.Set(seconds(27), 5000);
  EXPECT_THAT(Judge({Missing(26'000)}), HasSubstr("too early"));
  EXPECT_THAT(Judge({Missing(27'000)}), IsEmpty());
}

TEST_F(TtlJudgeTest, AMigrationBringsTheTargetsClocksBeforeTheCatalogKnows) {
  bounds_.slots_move = true;
  bounds_.groups[2].moved_ms.Set(seconds(12), 5000);
  EXPECT_THAT(Judge({Missing(26'000)}), HasSubstr("too early"));
  bounds_.owners[1].Set(seconds(28), 2);
  EXPECT_THAT(Judge({Missing(26'000)}), IsEmpty());
}

TEST_F(TtlJudgeTest, ALagExcusesOnlyTheValuesThatWereSetDuringIt) {
  bounds_.groups[1].lag_ms.Set(seconds(11), 5000);
  bounds_.groups[1].lag_ms.Set(seconds(13), 0);
  EXPECT_THAT(Judge({Missing(26'000)}), HasSubstr("too early"));
  life_.write.answered = seconds(12);
  EXPECT_THAT(Judge({Missing(26'000)}), IsEmpty());
  life_.write.sent = life_.write.answered = seconds(14);
  EXPECT_THAT(Judge({Missing(30'000)}), HasSubstr("too early"));
}

TEST_F(TtlJudgeTest, AFlushExcusesTheValuesBeforeIt) {
  flushes_ = {{seconds(8), seconds(9)}, {seconds(15), seconds(16)}};
  EXPECT_THAT(Judge({Missing(14'000)}), HasSubstr("too early"));
  EXPECT_THAT(Judge({Missing(15'000)}), IsEmpty());
}

TEST_F(TtlJudgeTest, ADistantTimeIsExactWhileTheClocksAgree) {
  constexpr int64_t kAtMs = 2'000'000'000'000;
  life_.distant_ms = kAtMs;
  EXPECT_THAT(Judge({Present(99'000), Present(99'000, kAtMs)}), IsEmpty());
  EXPECT_THAT(Judge({Present(99'000, kAtMs + 1)}), HasSubstr("moved by 1 ms"));
  EXPECT_THAT(Judge({Missing(99'000)}), HasSubstr("years too early"));
  bounds_.skew_ms.Set(seconds(20), 2000);
  EXPECT_THAT(Judge({Present(99'000, kAtMs - 2000)}), IsEmpty());
  EXPECT_THAT(Judge({Present(99'000, kAtMs - 5000)}), HasSubstr("moved by -5000 ms"));
}

}  // namespace
}  // namespace kdb::sim
