#include "pkg/meta/group_reports.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/testing/fake_clock.h"

namespace kdb::meta {
namespace {

// Group 1 owns slot 0, and group 2 owns none.
class GroupReportsTest : public ::testing::Test {
 protected:
  GroupReportsTest() {
    catalog_.add_groups()->set_gid(1);
    catalog_.add_groups()->set_gid(2);
    catalog_.add_slots()->set_gid(1);
    move_.set_index(9);
    move_.set_from(1);
    move_.set_to(2);
  }
  static metapb::ReportRequest From(uint64_t gid, uint64_t sessions = 0) {
    metapb::ReportRequest report;
    report.set_gid(gid);
    report.set_term(5);
    report.set_sessions(sessions);
    return report;
  }
  void Record(const metapb::ReportRequest& report) {
    loop_.RunFor(std::chrono::seconds(1));
    reports_.Record(report, catalog_);
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 0};
  GroupReports reports_{clock_};
  metalog::State state_;
  catalog::Catalog& catalog_ = *state_.mutable_catalog();
  catalog::Move move_;
};

TEST_F(GroupReportsTest, APlanNeedsFreshReportsOfBothGroups) {
  metalog::PlanMoves plan;
  plan.add_steps()->set_to(2);
  EXPECT_TRUE(reports_.CheckPlan(plan).ok());  // an assignment needs none
  plan.mutable_steps(0)->set_from(1);
  metapb::ReportRequest full_source = From(1);
  full_source.set_no_room(true);
  Record(full_source);
  EXPECT_TRUE(absl::IsUnavailable(reports_.CheckPlan(plan)));
  Record(From(2));
  EXPECT_TRUE(reports_.CheckPlan(plan).ok());
  loop_.RunFor(GroupReports::kFresh);
  EXPECT_TRUE(absl::IsUnavailable(reports_.CheckPlan(plan)));
}

TEST_F(GroupReportsTest, ADeposedLeaderDoesNotReplaceTheReportOfItsSuccessor) {
  Record(From(1, 7));
  metapb::ReportRequest late = From(1, 3);
  late.set_term(4);
  Record(late);
  ASSERT_EQ(reports_.Usage(catalog_).size(), 1u);
  EXPECT_EQ(reports_.Usage(catalog_)[0].sessions(), 7u);
  EXPECT_EQ(reports_.Usage(catalog_)[0].age_ms(), 1000u);
}

TEST_F(GroupReportsTest, AMoveWaitsForItsSourceWhenTheReportIsOld) {
  *catalog_.add_moves() = move_;
  EXPECT_EQ(reports_.ProgressOf(move_).wait(), metapb::MoveProgress::SOURCE);

  metapb::ReportRequest report = From(1);
  metapb::MoveReport& part = *report.add_moves();
  part.set_index(9);
  part.set_to(2);
  part.mutable_progress()->set_keys_left(8);
  part.mutable_progress()->set_bytes_per_second(100);
  const std::string fits(GroupReports::kMaxWaitText - 1, 'x');
  part.mutable_progress()->set_waits_for(fits + "\xC3\xA9");
  Record(report);
  EXPECT_EQ(reports_.ProgressOf(move_).bytes_per_second(), 100u);
  EXPECT_EQ(reports_.ProgressOf(move_).waits_for(), fits);

  loop_.RunFor(GroupReports::kFresh * 2);
  const metapb::MoveProgress old = reports_.ProgressOf(move_);
  EXPECT_EQ(old.wait(), metapb::MoveProgress::SOURCE);
  EXPECT_EQ(old.keys_left(), 8u);
  EXPECT_EQ(old.bytes_per_second(), 0u);
}

TEST_F(GroupReportsTest, AGroupIsDrainedOnlyByAReportFromAfterItBecameEmpty) {
  *catalog_.add_moves() = move_;
  reports_.Follow(state_);
  Record(From(1));
  Record(From(2));
  EXPECT_FALSE(reports_.IsDrained(1));
  EXPECT_FALSE(reports_.IsDrained(2));  // it is the target of a move
  catalog_.clear_moves();
  reports_.Follow(state_);
  EXPECT_FALSE(reports_.IsDrained(2));
  Record(From(2, 1));
  EXPECT_FALSE(reports_.IsDrained(2));
  Record(From(2));
  EXPECT_TRUE(reports_.IsDrained(2));
}

TEST_F(GroupReportsTest, SessionsHoldAnEmptyGroupForAMinute) {
  reports_.Follow(state_);
  EXPECT_TRUE(reports_.CheckNoSessions(2).ok());  // a group that is down may leave
  loop_.RunFor(GroupReports::kSessionGrace - std::chrono::seconds(2));
  Record(From(2, 1));
  reports_.Follow(state_);
  EXPECT_FALSE(reports_.IsDrained(2));
  EXPECT_THAT(reports_.CheckNoSessions(2).ToString(), ::testing::HasSubstr("or in 1 s"));
  Record(From(2, 1));
  EXPECT_TRUE(reports_.IsDrained(2));
  EXPECT_TRUE(reports_.CheckNoSessions(2).ok());
  reports_.ForgetEmpty();
  reports_.Follow(state_);
  EXPECT_FALSE(reports_.IsDrained(2));
}

TEST_F(GroupReportsTest, KeepsWeightsAndTheLastSlotStatsWhileTheGroupReports) {
  metapb::ReportRequest report = From(1);
  report.mutable_weight()->add_heavy()->set_slot(5);
  report.mutable_slot_stats()->add_slots()->set_keys(3);
  Record(report);
  report.clear_slot_stats();
  Record(report);
  EXPECT_EQ(reports_.Usage(catalog_).at(0).weight().heavy_size(), 1);
  metapb::ListWeightsReply fresh, late;
  reports_.FillSlotStats(fresh);
  EXPECT_EQ(fresh.slot_stats().at(1).slots_size(), 1);
  loop_.RunFor(2 * GroupReports::kFresh);
  reports_.FillSlotStats(late);
  EXPECT_TRUE(late.slot_stats().empty());
  report.mutable_weight()->add_heavy()->set_slot(1024);
  Record(report);
  EXPECT_FALSE(reports_.Usage(catalog_).at(0).has_weight());
}

}  // namespace
}  // namespace kdb::meta
