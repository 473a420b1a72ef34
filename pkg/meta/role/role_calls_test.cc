#include <gmock/gmock.h>

#include "pkg/meta/role/role_reports.h"
#include "pkg/meta/test_cluster_test.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/testing/manual.h"

namespace kdb::meta {
namespace {

using ::testing::HasSubstr;

constexpr char kOtherClusterId[] = "00000000-0000-4000-8000-00000000000b";

catalog::RoleStep DemotionFor(const std::string& successor, bool fenced = false) {
  catalog::RoleStep step;
  step.mutable_demote()->set_successor(successor);
  step.mutable_demote()->set_fenced(fenced);
  return step;
}

TEST(RoleCallsTest, ADemotionTakesAPastedIdOnceAnArchiverHasReported) {
  TestCluster cluster(1);
  cluster.Bootstrap();
  rpc::MetaClient& meta = cluster.client();
  EXPECT_FALSE(meta.ChangeRole(DemotionFor(""), std::chrono::milliseconds(300)).ok());
  EXPECT_FALSE(cluster.Catalog().has_demotion());
  ASSERT_EQ(meta.ReportArchive(kPatience), absl::OkStatus());
  EXPECT_TRUE(absl::IsInvalidArgument(meta.ChangeRole(DemotionFor("west"), kPatience).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(meta.ChangeRole({}, kPatience).status()));
  const auto demoted =
      meta.ChangeRole(DemotionFor(" 00000000-0000-4000-8000-00000000000B\n"), kPatience);
  ASSERT_EQ(demoted.status(), absl::OkStatus());
  EXPECT_EQ(demoted->demotion().successor(), kOtherClusterId);

  // A new leader knows of no archiver, but a repeated call needs none.
  cluster.process(0).Stop();
  cluster.process(0).Start();
  EXPECT_EQ(meta.ChangeRole(DemotionFor(kOtherClusterId), kPatience).value().demotion().index(),
            demoted->demotion().index());
}

TEST(RoleCallsTest, AFenceNeedsNoReport) {
  TestCluster cluster(1);
  cluster.Bootstrap();
  const auto fenced = cluster.client().ChangeRole(DemotionFor(kOtherClusterId, true), kPatience);
  EXPECT_TRUE(fenced.value().demotion().fenced());
}

TEST(RoleCallsTest, ADemotionNeedsNoFinalization) {
  TestCluster cluster(1, shard::kFloor.meta);
  cluster.Bootstrap();
  const auto demoted = cluster.client().ChangeRole(DemotionFor(kOtherClusterId, true), kPatience);
  EXPECT_TRUE(demoted.value().has_demotion());
}

TEST(RoleCallsTest, TheListingHasTheReplayersReport) {
  TestCluster cluster(1);
  cluster.Bootstrap();
  EXPECT_FALSE(cluster.client().ListMoves(kPatience).value().has_standby());
  metapb::StandbyProgress progress;
  progress.set_time_ms(5);
  ASSERT_EQ(cluster.client().ReportStandby(progress, kPatience), absl::OkStatus());
  EXPECT_EQ(cluster.client().ListMoves(kPatience).value().standby().time_ms(), 5);
}

class RoleReportsTest : public ::testing::Test {
 protected:
  testing::ManualClock clock_;
  RoleReports reports_{clock_};
};

TEST_F(RoleReportsTest, ANewLeaderWaitsBeforeItDeniesTheArchiver) {
  EXPECT_TRUE(absl::IsUnavailable(reports_.CheckArchiver(1)));
  reports_.StartLeading(1);
  EXPECT_TRUE(absl::IsUnavailable(reports_.CheckArchiver(1)));
  clock_.now += RoleReports::kHearArchiverWithin;
  EXPECT_TRUE(absl::IsFailedPrecondition(reports_.CheckArchiver(1)));
  reports_.RecordArchive();
  clock_.now += RoleReports::kArchiverSilence;
  EXPECT_EQ(reports_.CheckArchiver(1), absl::OkStatus());
  clock_.now += std::chrono::seconds(1);
  EXPECT_TRUE(absl::IsFailedPrecondition(reports_.CheckArchiver(1)));
  EXPECT_TRUE(absl::IsUnavailable(reports_.CheckArchiver(2)));
}

TEST_F(RoleReportsTest, AReplayersReportIsBoundedAndAgesWithinItsTerm) {
  metapb::StandbyProgress progress;
  progress.set_age_ms(99);
  progress.set_activity(std::string(5000, 'a'));
  progress.set_problem(std::string(RoleReports::kMaxText - 1, 'p') + "\xc3\xa9");
  reports_.RecordStandby(1, progress);
  clock_.now += std::chrono::seconds(3);
  const metapb::StandbyProgress kept = reports_.Standby(1).value_or(metapb::StandbyProgress());
  EXPECT_EQ(kept.age_ms(), 3000);
  EXPECT_EQ(kept.activity().size(), RoleReports::kMaxText);
  EXPECT_EQ(kept.problem(), std::string(RoleReports::kMaxText - 1, 'p'));
  EXPECT_FALSE(reports_.Standby(2).has_value());
}

}  // namespace
}  // namespace kdb::meta
