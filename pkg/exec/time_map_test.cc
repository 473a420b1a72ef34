#include "pkg/exec/time_map.h"

#include <gtest/gtest.h>

#include <vector>

namespace kdb::exec {
namespace {

constexpr int64_t kMapNowMs = 1'700'000'000'000;
constexpr int64_t kMapYearMs = 365 * int64_t{86'400'000};

std::vector<LogCalendar> MapCalendars() {
  return {{}, {kMapNowMs, 60'000}, {kMapNowMs, kMapYearMs}, {kMapNowMs, 100 * kMapYearMs}};
}

TEST(TimeMapTest, ATimeKeepsItsWallTime) {
  for (const LogCalendar from : MapCalendars()) {
    for (const LogCalendar to : MapCalendars()) {
      const TimeMap map(from, 0, to);
      EXPECT_EQ(map.identity(), from == to);
      for (const int64_t wall_ms : {kMapNowMs, kMapNowMs + 100'000, kMapNowMs + 2 * kMapYearMs}) {
        EXPECT_EQ(to.WallOf(map.Apply(from.LogOf(wall_ms))), wall_ms);
      }
    }
  }
}

TEST(TimeMapTest, JoinedGroupsAgreeOnWhatHasExpired) {
  for (const LogCalendar from : MapCalendars()) {
    for (const LogCalendar to : MapCalendars()) {
      for (int64_t ms = kMapNowMs; ms < kMapNowMs + 2100; ++ms) {
        const int64_t from_ms = from.LogOf(ms), to_ms = to.LogOf(ms + 333);
        const TimeMap map = TimeMap::Joining(from, from_ms, to, to_ms);
        ASSERT_LE(map.Apply(from_ms), to_ms);
        ASSERT_GT(map.Apply(from_ms + 1), to_ms);
        ASSERT_EQ(map.ApplyToEdge(from_ms), to_ms);
        ASSERT_EQ(map.Inverse().ApplyToEdge(to_ms), from_ms);
        ASSERT_EQ(map.Preimage(to_ms + 1), from_ms + 1);
        ASSERT_TRUE(map.Then(map.Inverse(), to_ms).identity());
      }
    }
  }
}

TEST(TimeMapTest, MapsJoinAlthoughTheClocksJumpedInBetween) {
  const LogCalendar before(kMapNowMs, 60'000), after(kMapNowMs, kMapYearMs);
  const TimeMap first({}, 7, before), second(after, -3, {});
  const int64_t at_ms = after.LogOf(kMapNowMs + 500);
  const int64_t stored_ms = first.Preimage(at_ms);
  const TimeMap both = first.Then(second, at_ms);
  EXPECT_EQ(both.Apply(stored_ms), second.Apply(at_ms));
  EXPECT_EQ(both.Apply(stored_ms + 1), second.Apply(at_ms) + 1);
}

TEST(TimeMapTest, ExtremeTimesKeepTheirMeaning) {
  const TimeMap back({kMapNowMs, 100 * kMapYearMs}, -5, {});
  for (const TimeMap& map : {back, back.Inverse()}) {
    EXPECT_EQ(map.Apply(-1), -1);
    EXPECT_EQ(map.Apply(0), 0);
    EXPECT_GE(map.Apply(1), 1);
    EXPECT_GE(map.Apply(INT64_MAX), INT64_MAX - 5);
    EXPECT_GE(map.Preimage(INT64_MAX), INT64_MAX - 5);
  }
  EXPECT_EQ(back.Apply(kMapNowMs), 1) << "it expired in the jump, and stays expired";
  EXPECT_EQ(TimeMap({}, INT64_MIN, {}).Inverse().Apply(1), INT64_MAX);
}

}  // namespace
}  // namespace kdb::exec
