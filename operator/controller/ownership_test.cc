// The operator leaves other people's objects alone, and reports its own if they are lost.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/escaping.h"
#include "operator/controller/bad_days_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class OwnershipTest : public BadDaysFixture {
 protected:
  void CreateUsers(const kube::Kind& kind, const std::string& name, Json object = Json::object()) {
    object["metadata"] = {{"name", name}, {"namespace", "shop"}};
    ASSERT_TRUE(api_.Create(kind, object).ok());
  }
  std::string Connection(const std::string& key) {
    std::string text;
    const Json secret = Get(kube::kSecret, "my-connection");
    EXPECT_TRUE(absl::Base64Unescape(secret["data"].value(key, ""), &text));
    return text;
  }
  // As `helm uninstall` and the garbage collector do.
  void Uninstall() {
    Delete(kube::kCluster, "my");
    for (const kube::Kind& kind : {kube::kStatefulSet, kube::kDeployment, kube::kService,
                                   kube::kDisruptionBudget, kube::kNetworkPolicy}) {
      for (const std::string& name : api_.NamesOf(kind)) Delete(kind, name);
    }
    Rounds(1);
  }
  void DeleteClaims() {
    for (const std::string& name : api_.NamesOf(kube::kVolumeClaim))
      Delete(kube::kVolumeClaim, name);
    for (const std::string& name : api_.NamesOf(kube::kPod)) Delete(kube::kPod, name);
    servers_.catalog.Clear();
  }
};

TEST_F(OwnershipTest, AServiceOfTheSameNameIsLeftAlone) {
  CreateUsers(kube::kService, "my-proxy");
  const Json before = Get(kube::kService, "my-proxy");
  CreateCluster();
  Settle();
  EXPECT_EQ(Get(kube::kService, "my-proxy"), before);
  EXPECT_EQ(Condition("Stalled"), "True NameConflict");
  EXPECT_THAT(Message("Ready"), HasSubstr("Service my-proxy"));
  Delete(kube::kService, "my-proxy");
  Converge();
}

TEST_F(OwnershipTest, SoIsAConfigMapWithTheNameOfTheIdentity) {
  CreateUsers(kube::kConfigMap, "my-identity");
  CreateCluster();
  Settle();
  EXPECT_EQ(Condition("Ready"), "False NameConflict");
}

TEST_F(OwnershipTest, ADeletedPasswordIsReportedAndNotMadeAnew) {
  Start();
  const Json secret = Get(kube::kSecret, "my-auth");
  Delete(kube::kSecret, "my-auth");
  Delete(kube::kDeployment, "my-proxy");
  for (int i = 0; i < 2; ++i) {
    Rounds(1);
    EXPECT_EQ(Condition("Stalled"), "True SecretMissing");
    Restart();
  }
  EXPECT_FALSE(Has(kube::kSecret, "my-auth"));
  CreateUsers(kube::kSecret, "my-auth", secret);
  Converge();
}

TEST_F(OwnershipTest, AlsoIfTheLastReleaseMadeIt) {
  Start();
  Patch(kube::kCluster, "my", {{"status", {{"passwordSecret", nullptr}}}});
  Delete(kube::kSecret, "my-auth");
  Pass();
  EXPECT_EQ(Condition("Ready"), "False SecretMissing");
}

TEST_F(OwnershipTest, TheConnectionSecretHasTheFirstPasswordUnderTheChosenKey) {
  const std::string saved = absl::Base64Escape("\xEF\xBB\xBF\r\nn@w/1:\r\nold\r\n");
  CreateUsers(kube::kSecret, "mine", {{"data", {{"redis", saved}}}});
  Start(R"({"auth": {"secretName": "mine", "secretKey": "redis"}})");
  EXPECT_EQ(Connection("password"), "n@w/1:");
  EXPECT_EQ(Connection("uri"), "redis://default:n%40w%2F1%3A@my-proxy.shop.svc:6379");
  PatchSpec(R"({"auth": {"secretKey": "other"}})");
  Pass();
  EXPECT_EQ(Condition("Ready"), "False SecretMissing");
  PatchSpec(R"({"auth": {"secretName": null, "disabled": true}})");
  Rounds(5);
  EXPECT_EQ(Connection("uri"), "redis://my-proxy.shop.svc:6379");
  EXPECT_EQ(Connection("password"), "");
}

TEST_F(OwnershipTest, StartingOverWithoutClaimsMakesANewDatabase) {
  Start();
  const Json id = Status()["clusterID"];
  Uninstall();
  DeleteClaims();
  Start();
  EXPECT_NE(Status()["clusterID"], id);
}

TEST_F(OwnershipTest, VolumesThatALivingClusterLosesAreReported) {
  Start();
  DeleteClaims();
  Rounds(3);
  EXPECT_EQ(Condition("Stalled"), "True MetaLost");
  EXPECT_THAT(Message("Ready"), AllOf(HasSubstr("my-identity"), HasSubstr("no data either")));
}

TEST_F(OwnershipTest, SoIsALostMetaBesideKeptShardVolumes) {
  Start();
  Uninstall();
  for (int i = 0; i < 3; ++i) Delete(kube::kVolumeClaim, fmt::format("data-my-meta-{}", i));
  CreateCluster();
  Patch(kube::kCluster, "my", {{"metadata", {{"creationTimestamp", "2027-01-01T00:00:00Z"}}}});
  Settle();
  EXPECT_EQ(Condition("Ready"), "False MetaLost");
  EXPECT_THAT(Message("Ready"), HasSubstr("still there"));
  EXPECT_TRUE(Has(kube::kPod, "my-shard-1-0")) << "the recovery needs the catalog of a kv server";
}

TEST_F(OwnershipTest, OnlyDeleteNeedsAFinalizer) {
  Start();
  const auto finalizers = [&] {
    return Get(kube::kCluster, "my")["metadata"]["finalizers"].size();
  };
  EXPECT_EQ(finalizers(), 0u);
  PatchSpec(R"({"deletionPolicy": "Delete"})");
  Pass();
  EXPECT_EQ(finalizers(), 1u);
  PatchSpec(R"({"deletionPolicy": "Retain"})");
  Pass();
  EXPECT_EQ(finalizers(), 0u);
}

TEST_F(OwnershipTest, OrphaningKeepsEverything) {
  for (const bool collector_was_first : {false, true}) {
    Start(R"({"deletionPolicy": "Delete"})");
    if (collector_was_first) {
      Patch(kube::kStatefulSet, "my-meta", {{"metadata", {{"ownerReferences", nullptr}}}});
    } else {
      Patch(kube::kCluster, "my",
            {{"metadata", {{"finalizers", Json::array({api::kFinalizer, "orphan"})}}}});
    }
    Delete(kube::kCluster, "my");
    Rounds(3);
    EXPECT_THAT(api_.deletions, IsEmpty());
    if (!collector_was_first)
      Patch(kube::kCluster, "my", {{"metadata", {{"finalizers", nullptr}}}});
    EXPECT_FALSE(Has(kube::kCluster, "my"));
  }
}

TEST_F(OwnershipTest, ObjectsThatOutliveTheClusterGetItsLabelsAndAreSafeFromArgoCd) {
  Start();
  Patch(kube::kSecret, "my-auth", {{"metadata", {{"annotations", nullptr}}}});
  PatchSpec(R"({"commonLabels": {"team": "a"}})");
  Converge();
  for (const Json& object : {Get(kube::kSecret, "my-auth"), Get(kube::kConfigMap, "my-identity"),
                             Get(kube::kVolumeClaim, "data-my-meta-0")}) {
    EXPECT_EQ(kube::LabelOf(object, "team"), "a");
    EXPECT_THAT(kube::AnnotationOf(object, "argocd.argoproj.io/sync-options"),
                HasSubstr("Prune=false"));
  }
  EXPECT_EQ(kube::LabelOf(Get(kube::kPod, "my-meta-0"), "team"), "a");
}

TEST_F(OwnershipTest, ANewClusterIsClosedUnlessItsSpecSaysOtherwise) {
  CreateCluster();
  Pass();
  EXPECT_TRUE(Has(kube::kNetworkPolicy, "my-internal"));
  Converge();
  PatchSpec(R"({"networkPolicy": {"enabled": false}})");
  Pass();
  EXPECT_FALSE(Has(kube::kNetworkPolicy, "my-internal"));
  PatchSpec(R"({"networkPolicy": null})");
  Pass();
  EXPECT_TRUE(Has(kube::kNetworkPolicy, "my-internal"));
}

TEST_F(OwnershipTest, ProxiesHaveAPolicyOnlyWhileClientsAreListed) {
  Start();
  EXPECT_FALSE(Has(kube::kNetworkPolicy, "my-clients"));
  PatchSpec(R"({"networkPolicy": {"clientsFrom": [{"podSelector": {}}]}})");
  Pass();
  const Json spec = Get(kube::kNetworkPolicy, "my-clients")["spec"];
  EXPECT_EQ(spec["podSelector"]["matchLabels"]["app.kubernetes.io/component"], "proxy");
  EXPECT_EQ(spec["ingress"][0], Json::parse(R"({"from": [{"podSelector": {}}], "ports": [
      {"port": 6379, "protocol": "TCP"}, {"port": 6380, "protocol": "TCP"}]})"));
  EXPECT_EQ(spec["ingress"][2], Json::parse(R"({"ports": [{"port": 9080, "protocol": "TCP"}]})"));
  PatchSpec(R"({"networkPolicy": {"enabled": false}})");
  Pass();
  EXPECT_FALSE(Has(kube::kNetworkPolicy, "my-clients"));
}

TEST_F(OwnershipTest, TurningProxyAdminOffRestartsOnlyMeta) {
  Start();
  const auto before = PodUids();
  PatchSpec(R"({"auth": {"proxyAdmin": false}})");
  Converge();
  for (const auto& [pod, uid] : PodUids()) {
    const bool meta = pod.starts_with("my-meta-");
    EXPECT_EQ(uid != before.at(pod), meta) << pod;
    EXPECT_EQ(Get(kube::kPod, pod).dump().find("--proxy-admin=false") != std::string::npos, meta);
  }
}

TEST_F(OwnershipTest, AnOlderClusterStaysOpenUntilItsSpecSaysOtherwise) {
  Start();
  Patch(kube::kConfigMap, "my-identity", {{"data", {{"networkPolicy", nullptr}}}});
  Uninstall();
  Start();
  EXPECT_FALSE(Has(kube::kNetworkPolicy, "my-internal"));
  PatchSpec(R"({"networkPolicy": {"enabled": true}})");
  Pass();
  EXPECT_TRUE(Has(kube::kNetworkPolicy, "my-internal"));
}

}  // namespace
}  // namespace kdb::controller
