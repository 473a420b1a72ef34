// Restores and exports of a moment at which the log time of group 1 was a year ahead.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/restore/fill.h"
#include "pkg/backup/restore/point_replay.h"
#include "pkg/backup/restore/rdb_export.h"
#include "pkg/base/coding.h"

namespace kdb::backup {
namespace {

// The parameter is the apply level of the old cluster.
class ClockAheadTest : public BackupFixture, public ::testing::WithParamInterface<uint32_t> {
 protected:
  ClockAheadTest() : BackupFixture(GetParam()) {
    cluster_.group(1).lag_ms = -365 * int64_t{86'400'000};
    // Group 1 has the tag {b}, and group 2 has {a}.
    for (const char* line :
         {"SET {b}lock v EX 100", "SET {a}lock v EX 100", "SET {b}gone v PX 1", "HSET {b}h f v",
          "HEXPIRE {b}h 100 FIELDS 1 f", "XADD {b}s 1-1 f v", "XGROUP CREATE {b}s g 0"}) {
      EXPECT_FALSE(cluster_.Run(line).starts_with('-')) << line;
    }
    cluster_.Transact({"XLEN {b}s", "XREADGROUP GROUP g consumer STREAMS {b}s >"});
    written_ms_ = clock_.WallMillis();
    EXPECT_EQ(Create().status(), absl::OkStatus());
  }

  int64_t written_ms_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Levels, ClockAheadTest, ::testing::Values(kPriceLevel, kClockLevel));

TEST_P(ClockAheadTest, ARestoreKeepsTheTimesOfBothGroups) {
  const Point point = Find().value();
  ASSERT_FALSE(CalendarAt(point.mark, 1).right());
  ASSERT_TRUE(CalendarAt(point.mark, 2).right());
  FakeCluster target(clock_, 1, /*serving=*/false);
  FillPlan plan;
  plan.owners.fill(1);
  ASSERT_EQ(Fill(repository_, point, replay_, target, plan), absl::OkStatus());
  EXPECT_LE(target.group(1).state->stats().log_time_ms, clock_.WallMillis() + 1);
  EXPECT_EQ(target.Run("TTL {b}lock"), ":100\r\n");
  EXPECT_EQ(target.Run("TTL {a}lock"), ":100\r\n");
  EXPECT_EQ(target.Run("EXISTS {b}gone"), ":0\r\n");
  clock_.Advance(std::chrono::seconds(99));
  EXPECT_EQ(target.Run("HLEN {b}h"), ":1\r\n");
  clock_.Advance(std::chrono::seconds(2));
  EXPECT_EQ(target.Run("HLEN {b}h"), ":0\r\n");
}

TEST_P(ClockAheadTest, AnExportHasWallTimes) {
  const Point point = Find().value();
  std::string file;
  auto sink = [&file](std::string_view bytes) {
    file.append(bytes);
    return absl::OkStatus();
  };
  RdbExport rdb(sink, {.now_ms = point.mark.time_ms(),
                       .rewrite_start = [](std::string_view) { return absl::OkStatus(); }});
  auto add = [&](const GroupPoint& group, const ReplayedGroup& state,
                 std::span<const shard::Slot> slots) {
    return rdb.AddSlots(state.engine(), slots, CalendarAt(point.mark, group.mark.gid()));
  };
  ASSERT_EQ(ReplayPoint(repository_, point, replay_, add), absl::OkStatus());
  ASSERT_EQ(rdb.Finish(), absl::OkStatus());
  EXPECT_THAT(file, ::testing::Not(::testing::HasSubstr("gone")));
  // Returns the time that lies this many bytes from the text's start, counted from the writes.
  auto time_at = [&](std::string_view text, int distance) {
    const size_t at = file.find(text);
    if (at == std::string::npos) return -1e9;
    return static_cast<double>(LoadLittle<int64_t>(file.data() + at + distance) - written_ms_);
  };
  EXPECT_NEAR(time_at("{b}lock", -10), 100'000, 200);
  EXPECT_NEAR(time_at("{a}lock", -10), 100'000, 0);
  EXPECT_NEAR(time_at("{b}h", 4), 100'000, 200);
  EXPECT_NEAR(time_at("consumer", 8), 0, 200) << "when it was seen";
  EXPECT_NEAR(time_at("consumer", -11), 0, 200) << "when its entry was delivered";
}

TEST(CalendarAtTest, OnlyALeadThatTheMarkProvesCounts) {
  backuppb::Mark mark;
  mark.set_time_ms(1'000'000);
  mark.set_ended_ms(1'000'500);
  backuppb::GroupMark& group = *mark.add_groups();
  group.set_gid(1);
  group.set_log_time_ms(1'009'000);  // a cut has the place of the mark after it
  group.set_asked_log_time_ms(1'002'500);
  EXPECT_TRUE(CalendarAt(mark, 1).right());
  group.set_asked_log_time_ms(1'060'500);
  EXPECT_NEAR(static_cast<double>(CalendarAt(mark, 1).WallOf(1'060'500)), 1'000'500, 1);
  EXPECT_TRUE(CalendarAt(mark, 2).right());
  mark.set_untimed(true);
  EXPECT_TRUE(CalendarAt(mark, 1).right());
}

}  // namespace
}  // namespace kdb::backup
