// Restores and exports of a moment at which the log time of group 1 was a year ahead.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/restore/fill.h"
#include "pkg/backup/restore/point_replay.h"
#include "pkg/backup/restore/rdb_export.h"
#include "pkg/base/coding.h"
#include "pkg/kv/entry.h"

namespace kdb::backup {
namespace {

// Runs a command without keys in a group whose leader has this calendar, and returns the reply.
std::string RunStamped(FakeCluster& cluster, uint64_t gid, const wire::CommandArgs& command,
                       exec::LogCalendar calendar = {}) {
  FakeCluster::Group& group = cluster.group(gid);
  wire::Op op;
  op.commands.push_back(command);
  wire::BatchBuilder batch;
  batch.AddOp(op);
  ++group.seq;
  std::string body = kv::EncodeBatchStamp({.right_from_ms = calendar.right_from_ms()});
  body += batch.Finish({group.session, group.seq, group.seq});
  const std::string reply = cluster.Log(gid, kv::EntryKind::kStampedBatch, body);
  return std::string(wire::DecodeBatchReply(reply).value().results.at(0).reply);
}

// A new cluster of one group, whose leader has a calendar.
struct TargetWithCalendar : ImportTarget {
  explicit TargetWithCalendar(SteppedClock& clock) : cluster(clock, 1, /*serving=*/false) {}
  absl::Status Send(uint64_t gid, const wire::Import& import) override {
    const std::string argument = wire::EncodeImport(import);
    const std::string_view name = import.kind == wire::ImportKind::kOwn ? "kdb.own" : "kdb.import";
    const std::string reply = RunStamped(cluster, gid, {name, argument}, calendar);
    if (!reply.starts_with("+OK ")) return absl::FailedPreconditionError(reply);
    last_answer_ms = std::stoll(reply.substr(4));
    return absl::OkStatus();
  }
  absl::Status Drain() override { return absl::OkStatus(); }
  int64_t LastAnswerMs() override { return last_answer_ms; }

  FakeCluster cluster;
  exec::LogCalendar calendar;
  int64_t last_answer_ms = 0;
};

// Its clocks were an hour ahead.
struct TargetThatIsAhead final : TargetWithCalendar {
  explicit TargetThatIsAhead(SteppedClock& clock) : TargetWithCalendar(clock) {
    calendar = exec::LogCalendar(clock.WallMillis(), 3'600'000);
    cluster.group(1).lag_ms = clock.WallMillis() - calendar.LogOf(clock.WallMillis());
  }
};

// The parameter is the apply level of the old cluster.
class ClockAheadTest : public BackupFixture, public ::testing::WithParamInterface<uint32_t> {
 protected:
  ClockAheadTest() : BackupFixture(GetParam()) {
    cluster_.group(1).lag_ms = -365 * int64_t{86'400'000};
    // Group 1 has the tag {b}, and group 2 has {a}.
    for (const char* line : {"SET {b}lock v EX 100", "SET {a}lock v EX 100", "SET {b}gone v PX 1",
                             "HSET {b}h f v", "HEXPIRE {b}h 100 FIELDS 1 f", "XADD {b}s 1-1 f v"}) {
      EXPECT_FALSE(cluster_.Run(line).starts_with('-')) << line;
    }
    // The fake cluster takes the second word of the first line for the key.
    cluster_.Transact(
        {"XLEN {b}s", "XGROUP CREATE {b}s g 0", "XREADGROUP GROUP g consumer STREAMS {b}s >"});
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

TEST_P(ClockAheadTest, ATargetThatIsAheadKeepsTheKeysOfBothGroups) {
  TargetThatIsAhead target(clock_);
  FillPlan plan;
  plan.owners.fill(1);
  ASSERT_EQ(Fill(repository_, Find().value(), replay_, target, plan), absl::OkStatus());
  EXPECT_EQ(target.cluster.Run("TTL {a}lock"), ":100\r\n");
  EXPECT_EQ(target.cluster.Run("TTL {b}lock"), ":100\r\n");
}

TEST_P(ClockAheadTest, ATargetWhoseClocksAreBehindIsNotLifted) {
  SteppedClock behind;
  clock_.Advance(std::chrono::hours(1));
  cluster_.Run("SET {a}lock v EX 100");
  cluster_.Run("SET {b}lock v EX 100");
  ASSERT_EQ(Create().status(), absl::OkStatus());
  FakeCluster target(behind, 1, /*serving=*/false);
  FillPlan plan;
  plan.owners.fill(1);
  ASSERT_EQ(Fill(repository_, Find().value(), replay_, target, plan), absl::OkStatus());
  EXPECT_LE(target.group(1).state->stats().log_time_ms, behind.WallMillis() + 2);
  EXPECT_EQ(target.Run("TTL {a}lock"), ":100\r\n");
  EXPECT_EQ(target.Run("TTL {b}lock"), ":100\r\n");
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

FillPlan PlanForTwoGroups() {
  FillPlan plan;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    plan.owners[slot] = slot < shard::kSlots / 2 ? 1 : 2;
  }
  return plan;
}

class JumpInHoldTest : public BackupFixture {};

TEST_F(JumpInHoldTest, ARestoreKeepsHeldKeysAndTheOtherGroupsTimes) {
  for (const uint64_t gid : {1, 2}) RunStamped(cluster_, gid, {"kdb.sethold", "for", "1000"});
  cluster_.Run("SET {a}lock v EX 500");
  cluster_.Run("SET {b}held v PX 5");
  const std::string due = cluster_.Run("PEXPIRETIME {a}lock");
  clock_.Advance(std::chrono::seconds(1));
  cluster_.group(1).lag_ms = -60'000;
  cluster_.Run("SET {b}later v");
  ASSERT_EQ(Create().status(), absl::OkStatus());
  FakeCluster target(clock_, 1, /*serving=*/false);
  FillPlan plan;
  plan.owners.fill(1);
  ASSERT_EQ(Fill(repository_, Find().value(), replay_, target, plan), absl::OkStatus());
  EXPECT_EQ(target.Run("PEXPIRETIME {a}lock"), due);
  EXPECT_EQ(target.Run("EXISTS {b}held"), ":1\r\n");
}

TEST_F(JumpInHoldTest, TheRenewedHoldOutlastsTheJump) {
  for (const uint64_t gid : {1, 2}) RunStamped(cluster_, gid, {"kdb.sethold", "for", "10800"});
  cluster_.Run("SET {b}held v PX 5");
  clock_.Advance(std::chrono::seconds(1));
  cluster_.group(1).lag_ms = -7'200'000;
  cluster_.Run("SET {b}later v");
  ASSERT_EQ(Create().status(), absl::OkStatus());
  FakeCluster target(clock_, 2, /*serving=*/false);
  FillPlan plan = PlanForTwoGroups();
  plan.now_ms = clock_.WallMillis();
  ASSERT_EQ(Fill(repository_, Find().value(), replay_, target, plan), absl::OkStatus());
  EXPECT_EQ(target.Run("EXISTS {b}held"), ":1\r\n");
}

TEST_F(JumpInHoldTest, AHoldHasOneStartInTargetsWhoseClocksAreBehind) {
  SteppedClock behind;
  clock_.Advance(std::chrono::hours(5));
  for (const uint64_t gid : {1, 2}) RunStamped(cluster_, gid, {"kdb.sethold", "for", "7200"});
  cluster_.Run("SET {b}held v PX 5");
  clock_.Advance(std::chrono::seconds(1));
  ASSERT_EQ(Create().status(), absl::OkStatus());
  FakeCluster target(behind, 2, /*serving=*/false);
  FillPlan plan = PlanForTwoGroups();
  plan.now_ms = behind.WallMillis();
  plan.on_owned = [&behind](uint64_t, std::span<const shard::Slot>) {
    behind.Advance(std::chrono::seconds(1));
    return absl::OkStatus();
  };
  ASSERT_EQ(Fill(repository_, Find().value(), replay_, target, plan), absl::OkStatus());
  EXPECT_EQ(target.Run("EXISTS {b}held"), ":1\r\n");
  EXPECT_EQ(target.group(1).state->stats().hold.start_ms,
            target.group(2).state->stats().hold.start_ms);
}

// A group that serves adopts no hold, so no start fixes the conversion.
TEST_F(JumpInHoldTest, AHoldThatTheTargetLacksDoesNotLiftItsLogTime) {
  SteppedClock behind;
  clock_.Advance(std::chrono::hours(5));
  RunStamped(cluster_, 2, {"kdb.sethold", "for", "7200"});
  cluster_.Run("SET {b}lock v EX 100");
  cluster_.Run("SET {a}lock v EX 100");
  ASSERT_EQ(Create().status(), absl::OkStatus());
  TargetWithCalendar target(behind);
  const auto lead_ms = [&] {
    return target.cluster.group(1).state->stats().log_time_ms - behind.WallMillis();
  };
  FillPlan plan;
  plan.owners.fill(1);
  plan.on_owned = [&](uint64_t, std::span<const shard::Slot>) {
    if (lead_ms() > 1000) target.calendar = exec::LogCalendar(behind.WallMillis(), lead_ms());
    return absl::OkStatus();
  };
  ASSERT_EQ(Fill(repository_, Find().value(), replay_, target, plan), absl::OkStatus());
  EXPECT_LE(lead_ms(), 2);
  EXPECT_EQ(target.cluster.Run("TTL {a}lock"), ":100\r\n");
  EXPECT_EQ(target.cluster.Run("TTL {b}lock"), ":100\r\n");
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
