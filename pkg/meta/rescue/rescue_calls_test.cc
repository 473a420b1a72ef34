// The calls of a rescue, on real meta servers. The tests report in place of groups and proxies.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/meta/rescue/rescue_rules.h"
#include "pkg/meta/test_cluster_test.h"
#include "pkg/shard/rescues.h"

namespace kdb::meta {
namespace {

using ::testing::HasSubstr;

TEST(RescueCallsTest, AnAbandonedGroupsReportsAreRefused) {
  TestCluster cluster(1);
  cluster.Bootstrap();
  rpc::MetaClient& meta = cluster.client();
  const auto kvs = FakeKvs(1);
  kvs[0]->Lead(true, 1);
  ASSERT_EQ(meta.Join(1, AddressesOf(kvs), kPatience), absl::OkStatus());
  catalog::RescueStep step;
  step.mutable_abandon()->add_groups()->set_gid(1);
  const rescuepb::StepReply reply = meta.StepRescue(step, kPatience).value();
  EXPECT_EQ(reply.catalog().rescue().abandoned_at(), reply.version());

  metapb::ReportRequest report;
  report.set_cluster_id(reply.catalog().cluster_id());
  report.set_gid(1);
  EXPECT_THAT(std::string(meta.Report(report, kPatience).status().message()),
              HasSubstr("abandoned"));
  step.mutable_finish();
  EXPECT_EQ(meta.StepRescue(step, kPatience)->version(), 0) << "it names no rescue";
}

TEST(RescueCallsTest, AGroupThatReportsIsNotAbandoned) {
  catalog::RescueStep::Abandon step;
  step.add_groups()->set_gid(2);
  std::vector<rescuepb::HeardGroup> heard(1);
  heard[0].set_gid(2);
  heard[0].set_age_ms(shard::kSilentBeforeAbandonMs - 1);
  EXPECT_THAT(std::string(CheckSilent(step, {}, heard).message()), HasSubstr("has a leader"));
  heard[0].set_age_ms(shard::kSilentBeforeAbandonMs);
  EXPECT_EQ(CheckSilent(step, {}, heard), absl::OkStatus());
}

TEST(RescueCallsTest, ASurveyHasTheProxiesCatalogVersions) {
  TestCluster cluster(1);
  cluster.Bootstrap();
  metapb::ReportProxyRequest report;
  report.set_proxy("a");
  report.set_known_apply_level(shard::kFloor.groups);
  report.set_catalog_version(7);
  ASSERT_EQ(cluster.client().ReportProxy(report, kPatience).status(), absl::OkStatus());
  const rescuepb::SurveyReply reply = cluster.client().SurveyRescue(kPatience).value();
  ASSERT_EQ(reply.proxies_size(), 1);
  EXPECT_EQ(reply.proxies(0).catalog_version(), 7u);
}

}  // namespace
}  // namespace kdb::meta
