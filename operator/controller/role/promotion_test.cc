// spec.standby.promote, and the logins that a promotion would change.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/role/standby_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

using PromotionTest = StandbyFixture;

TEST_F(PromotionTest, TheFirstPassAfterItStartsProxiesAndBackups) {
  StartStandby(R"({"backup": {"store": {"url": "s3://east"}},
                   "databases": [{"number": 1, "maxSize": "1Gi"}]})");
  const std::string replayer = kube::UidOf(Get(kube::kPod, kReplayerPod));
  AskForPromotion("Planned", OwnId());
  Follow(3);
  EXPECT_THAT(servers_.calls, ElementsAre("promote PLANNED"));
  EXPECT_EQ(kube::UidOf(Get(kube::kPod, kReplayerPod)), replayer);
  EXPECT_THAT(Message("Standby"), HasSubstr("must be demoted with the successor " + OwnId()));
  EXPECT_EQ(Condition("Ready"), "True Standby");
  EXPECT_EQ(Condition("Progressing"), "True Promoting");
  EXPECT_EQ(TimeToNextPass(), std::chrono::seconds(1));
  FinishPromotion();
  Pass();
  EXPECT_EQ(ProxyCount(), 2);
  EXPECT_TRUE(Has(kube::kDeployment, "my-archive"));
  EXPECT_EQ(Status()["standby"], (Json{{"primary", "west"}, {"promoted", true}, {"time", Ago(0)}}));
  Converge();
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_EQ(Condition("Available"), "True Serving");
  EXPECT_EQ(Condition("Standby"), "False Promoted");
  EXPECT_EQ(CountEvents("Promoted"), 1);
  EXPECT_THAT(servers_.calls, ElementsAre("promote PLANNED", "limit 1"));
}

TEST_F(PromotionTest, TheReplayerMayEndBeforeItAndItsVolumeGo) {
  StartStandby();
  FinishPromotion();
  Rounds(2);
  EXPECT_TRUE(Has(kube::kPod, kReplayerPod));
  Rounds(8);
  EXPECT_FALSE(Has(kube::kStatefulSet, kReplayer));
  EXPECT_THAT(DeletedClaims(), ElementsAre(kReplayerPod));
  EXPECT_FALSE(FilesOf("my-auth").contains("generated-for-standby"));
  EXPECT_EQ(TimeToNextPass(), std::chrono::seconds(15));
}

TEST_F(PromotionTest, EachModeReachesMeta) {
  StartStandby();
  for (const char* mode : {"Drill", "Planned", "Forced"}) {
    AskForPromotion(mode, OwnId());
    Follow(3);
  }
  PatchSpec(R"({"standby": {"promote": {"allowStale": true}}})");
  Follow(2);
  EXPECT_THAT(servers_.calls,
              ElementsAre("promote DRILL", "promote PLANNED", "promote FORCED", "promote FORCED"));
  EXPECT_TRUE(servers_.catalog.standby().allow_stale());
}

TEST_F(PromotionTest, AnotherClustersIdDoesNothing) {
  StartStandby();
  AskForPromotion("Forced", "earlier");
  Follow(3);
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_THAT(Message("Standby"), HasSubstr("promote is ignored: its clusterID is earlier"));
  EXPECT_EQ(CountEvents("PromotionIgnored"), 1);
}

TEST_F(PromotionTest, ARevertWithdrawsItUntilThePointIsFixed) {
  StartStandby();
  AskForPromotion("Planned", OwnId());
  Follow(2);
  PatchSpec(R"({"standby": {"promote": null}})");
  Restart();
  Follow(3);
  EXPECT_THAT(servers_.calls, ElementsAre("promote PLANNED", "promote NONE"));
  EXPECT_FALSE(Status()["standby"].contains("declaredPromotion"));
  AskForPromotion("Forced", OwnId());
  Follow(2);
  servers_.catalog.mutable_standby()->set_point_ms(Now() * 1000);
  servers_.calls.clear();
  PatchSpec(R"({"standby": {"promote": null}})");
  Follow(2);
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_EQ(Condition("Standby"), "False Promoting");
}

TEST_F(PromotionTest, ARequestOfKdbctlStays) {
  StartStandby();
  servers_.catalog.mutable_standby()->set_promotion(catalog::Standby::FORCED);
  Follow(3);
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_EQ(TimeToNextPass(), std::chrono::seconds(1));
}

TEST_F(PromotionTest, AfterwardsTheFieldMayGoAndReturn) {
  StartStandby();
  FinishPromotion();
  Rounds(10);
  const auto pods = PodUids();
  for (const std::string& spec : {std::string(R"({"standby": null})"), StandbySpec()}) {
    PatchSpec(spec);
    Restart();
    Rounds(3);
    EXPECT_EQ(Condition("Ready"), "True Healthy");
    EXPECT_EQ(Status()["standby"]["promoted"], true);
    EXPECT_EQ(PodUids(), pods);
  }
  EXPECT_THAT(servers_.calls, IsEmpty());
}

TEST_F(PromotionTest, NeitherAnOldCatalogNorALostStatusStopsTheProxies) {
  StartStandby();
  const catalog::Catalog before = servers_.catalog;
  FinishPromotion();
  Rounds(10);
  servers_.catalog = before;
  servers_.meta_leader = absl::UnavailableError("no leader");
  Rounds(2);
  EXPECT_EQ(ProxyCount(), 2);
  servers_.meta = servers_.meta_leader;
  ASSERT_TRUE(api_.PatchStatus(kube::kCluster, "shop", "my", {{"status", nullptr}}).ok());
  Restart();
  Rounds(2);
  EXPECT_EQ(ProxyCount(), 2);
  EXPECT_FALSE(Has(kube::kStatefulSet, kReplayer));
}

TEST_F(PromotionTest, GeneratedLoginsAreReportedUntilTheyAreReplaced) {
  StartStandby(R"({"image": "eraftkdb/eraftkdb:latest", "tls": {"cluster": false}})");
  EXPECT_THAT(Message("Standby"), HasSubstr("the password in the Secret my-auth was generated"));
  EXPECT_THAT(Message("Standby"), HasSubstr("the clients' CA in the Secret my-authority"));
  EXPECT_EQ(CountEvents("LoginsDiffer"), 1);
  const auto authority = tls::NewAuthority("my.west", Now());
  ASSERT_TRUE(authority.ok());
  WriteSecret("my-auth", {{"password", "of the primary"}});
  WriteSecret("my-authority", {{"tls.crt", authority->certificate}, {"tls.key", authority->key}});
  Follow(3);
  EXPECT_EQ(Status()["standby"]["loginWarnings"].size(), 1u);
  EXPECT_THAT(Message("Standby"), HasSubstr("set spec.tls.clientOverlap to 0s"));
  PatchSpec(R"({"tls": {"clientOverlap": "0s"}})");
  Follow(3);
  EXPECT_FALSE(Status()["standby"].contains("loginWarnings")) << Message("Standby");
}

TEST_F(PromotionTest, ACopiedPasswordCountsOnlyWithAuthentication) {
  WriteSecret("my-auth", {{"password", "of the primary"}});
  StartStandby();
  EXPECT_THAT(Message("Standby"), Not(HasSubstr("logins")));
  PatchSpec(R"({"auth": {"disabled": true}})");
  Follow(1);
  EXPECT_THAT(Message("Standby"), HasSubstr("spec.auth.disabled is true"));
}

TEST_F(PromotionTest, AUserWithoutItsSecretIsReported) {
  StartStandby();
  const Json user{{"metadata", {{"name", "app"}, {"namespace", "shop"}}},
                  {"spec", {{"cluster", "my"}, {"rules", "~* +@all"}}}};
  ASSERT_TRUE(api_.Create(kube::kUser, user).ok());
  Follow(2);
  EXPECT_THAT(Message("Standby"), HasSubstr("copy the primary's Secret my-user-app"));
  EXPECT_THAT(servers_.calls, IsEmpty());
}

}  // namespace
}  // namespace kdb::controller
