#include "pkg/proxy/cross_slot_reporter.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <sstream>

#include "pkg/proxy/commands/local_fixture_test.h"
#include "pkg/routing/router_fixture_test.h"
#include "pkg/routing/shard_op.h"

namespace kdb::proxy {
namespace {

class CrossSlotReporterTest : public ::testing::Test {
 protected:
  void RunFor(std::chrono::milliseconds span) {
    for (const auto end = uptime_ + span; uptime_ < end;) {
      uptime_ += CrossSlotReporter::kTurn;
      reporter_.Turn(uptime_, catalogs_);
    }
  }
  void CountExec(std::string_view key) {
    routing::CrossSlotTally tally;
    tally.Count("exec", true).Sample(key);
    totals_.Add(tally);
  }

  std::chrono::milliseconds uptime_{0};
  std::ostringstream log_;
  CrossSlotTotals totals_;
  ScriptedCatalog meta_;
  CatalogsInForce catalogs_{.version = 7};
  KeyRates key_rates_;
  ShardWatch shards_{obs::NullLogger()};
  CrossSlotReporter reporter_{"p/1",      "proxy-0", {},    totals_,
                              key_rates_, shards_,   meta_, obs::StreamLogger(log_)};
};

TEST_F(CrossSlotReporterTest, ClaimsToReachAllGroupsOnlyAfterRecentAnswers) {
  shards_.SetCatalog(*routing::TableOf(1, {{1, 0, 1023}}), uptime_);
  RunFor(std::chrono::seconds(4));
  EXPECT_FALSE(meta_.reports.back().has_reached_all_ms());
  shards_.NoteAnswers(std::vector<uint64_t>{1}, uptime_);
  RunFor(std::chrono::seconds(2));
  EXPECT_EQ(meta_.reports.back().reached_all_ms(), 1500u);
  RunFor(std::chrono::seconds(5));
  EXPECT_FALSE(meta_.reports.back().has_reached_all_ms());
}

TEST_F(CrossSlotReporterTest, LearnsOfOtherProxiesEverySecondWhileAGroupIsSilent) {
  shards_.SetCatalog(*routing::TableOf(1, {{1, 0, 1023}}), uptime_);
  RunFor(std::chrono::seconds(6));
  meta_.report_reply.set_other_reached_all_ms(700);
  RunFor(std::chrono::seconds(1));
  shards_.NoteAnswers({}, uptime_);
  EXPECT_TRUE(shards_.cut_off());
  meta_.report_reply.Clear();
  RunFor(std::chrono::seconds(1));
  shards_.NoteAnswers({}, uptime_);
  EXPECT_FALSE(shards_.cut_off());
}

TEST_F(CrossSlotReporterTest, ReportsAtOnceAndThenEveryFiveSecondsAllSinceTheStart) {
  RunFor(CrossSlotReporter::kTurn);
  ASSERT_EQ(meta_.reports.size(), 1u);
  EXPECT_EQ(meta_.reports[0].counts_size(), 0);
  CountExec("user:1");
  RunFor(std::chrono::seconds(5));
  CountExec("cart:1");
  RunFor(std::chrono::seconds(5));
  ASSERT_EQ(meta_.reports.size(), 3u);
  const metapb::ReportProxyRequest& last = meta_.reports.back();
  EXPECT_EQ(last.proxy(), "p/1");
  EXPECT_EQ(last.period_ms(), 10500u);
  ASSERT_EQ(last.counts_size(), 1);
  EXPECT_EQ(last.counts(0).command(), "exec");
  EXPECT_TRUE(last.counts(0).atomic());
  EXPECT_EQ(last.counts(0).count(), 2u);
  EXPECT_THAT(last.counts(0).examples(), ::testing::ElementsAre("user:", "cart:"));
}

TEST_F(CrossSlotReporterTest, ReportsRoundsAndWhatNeedsOneGroup) {
  const std::vector<std::string_view> args{"rename", "old:1", "new:1"};
  routing::ShardOp op;
  ASSERT_TRUE(redis::Resolve(args, &op.command).ok());
  for (std::string_view arg : args) op.args.Add(arg);
  routing::CrossSlotTally tally;
  tally.CountCommand();
  tally.CountRound(op);
  totals_.Add(tally);
  tally.CountOneGroup("keys", true);
  totals_.Add(tally);
  RunFor(CrossSlotReporter::kTurn);
  const metapb::ReportProxyRequest& report = meta_.reports.at(0);
  EXPECT_TRUE(report.runs_rounds());
  EXPECT_EQ(report.commands(), 2u);
  EXPECT_EQ(report.round_commands(), 2u);
  ASSERT_EQ(report.patterns_size(), 1);
  EXPECT_EQ(report.patterns(0).count(), 2u);
  EXPECT_THAT(report.patterns(0).prefixes(), ::testing::ElementsAre("new:", "old:"));
  ASSERT_EQ(report.counts_size(), 1);
  EXPECT_TRUE(report.counts(0).needs_one_group());
}

TEST_F(CrossSlotReporterTest, APatternLeavesTheReportWithinFiveMinutes) {
  const std::vector<std::string_view> args{"rename", "old:1", "new:1"};
  routing::ShardOp op;
  ASSERT_TRUE(redis::Resolve(args, &op.command).ok());
  for (std::string_view arg : args) op.args.Add(arg);
  routing::CrossSlotTally tally;
  tally.CountRound(op);
  totals_.Add(tally);
  RunFor(std::chrono::minutes(1));
  totals_.Add(tally);
  RunFor(std::chrono::minutes(3));
  EXPECT_EQ(meta_.reports.back().patterns().at(0).count(), 2u);
  RunFor(std::chrono::seconds(50));
  EXPECT_EQ(meta_.reports.back().patterns().at(0).count(), 1u);
  RunFor(std::chrono::seconds(70));
  EXPECT_EQ(meta_.reports.back().patterns_size(), 0);
  EXPECT_EQ(meta_.reports.back().round_commands(), 2u);
}

TEST_F(CrossSlotReporterTest, ReportsANewCommandThatNeedsOneGroupOutOfTurn) {
  RunFor(CrossSlotReporter::kTurn);
  routing::CrossSlotTally tally;
  tally.CountOneGroup("dbsize", true);
  for (int i = 0; i < 2; ++i) {
    totals_.Add(tally);
    RunFor(CrossSlotReporter::kTurn);
    ASSERT_EQ(meta_.reports.size(), 2u);
  }
  EXPECT_TRUE(meta_.reports[1].counts(0).needs_one_group());
}

TEST_F(CrossSlotReporterTest, ReportsOutOfTurnOnceAllThreadsKnowOfAnAbandonedGroup) {
  RunFor(CrossSlotReporter::kTurn);
  EXPECT_EQ(meta_.reports.at(0).host(), "proxy-0");
  EXPECT_EQ(meta_.reports.at(0).catalog_version(), 7u);
  catalogs_ = {.version = 8, .abandoned_at = 9};
  RunFor(CrossSlotReporter::kTurn);
  EXPECT_EQ(meta_.reports.size(), 1u) << "a thread still routes by the old catalog";
  catalogs_.version = 9;
  RunFor(CrossSlotReporter::kTurn);
  ASSERT_EQ(meta_.reports.size(), 2u);
  EXPECT_EQ(meta_.reports[1].catalog_version(), 9u);
  catalogs_.version = 12;
  RunFor(2 * CrossSlotReporter::kTurn);
  EXPECT_EQ(meta_.reports.size(), 2u) << "the rescue's later steps are not urgent";
  catalogs_ = {.version = 13, .abandoned_at = 13};
  RunFor(CrossSlotReporter::kTurn);
  EXPECT_EQ(meta_.reports.size(), 3u) << "a second group has joined the rescue";
}

TEST_F(CrossSlotReporterTest, KeepsReportingAndLogsAFailureOnce) {
  meta_.status = absl::UnavailableError("nobody there");
  RunFor(std::chrono::seconds(15));
  EXPECT_EQ(meta_.reports.size(), 3u);
  EXPECT_EQ(std::ranges::count(log_.str(), '\n'), 1) << log_.str();
}

}  // namespace
}  // namespace kdb::proxy
