// Which clusters have TLS, and how it is switched on and off.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/tls_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class TlsSwitchTest : public TlsFixture {
 protected:
  // Founded without TLS, and upgraded since.
  void InstallOlder() {
    Install(R"({"tls": {"cluster": false, "clients": "Disabled"}})");
    Patch(kube::kConfigMap, "my-identity",
          {{"data", {{"clusterTLS", nullptr}, {"clientTLS", nullptr}}}});
    PatchSpec(R"({"tls": null})");
    const Json forgotten{{"status", {{"declaredTLS", nullptr}}}};
    ASSERT_TRUE(api_.PatchStatus(kube::kCluster, "shop", "my", forgotten).ok());
    Finish();
    starts_.clear();
  }
  void ExpectStep(api::TlsStep step) {
    for (const auto& [pod, process] : processes_) EXPECT_EQ(process.step, step) << pod;
  }
  void ExpectStarts(int of_servers, int of_proxies) {
    for (const auto& [pod, process] : processes_) {
      EXPECT_EQ(starts_[pod], pod.starts_with("my-proxy") ? of_proxies : of_servers) << pod;
    }
  }
  std::string PodText(const std::string& pod) { return Get(kube::kPod, pod).dump(); }
};

TEST_F(TlsSwitchTest, ANewClusterStartsWithMutualTlsAndOptionalClientTls) {
  Install();
  ExpectStep(api::TlsStep::kRequire);
  ExpectStarts(1, 1);
  EXPECT_THAT(processes_["my-proxy-0"].flags, Contains("--client-tls=optional"));
  EXPECT_EQ(processes_["my-proxy-0"].clients.authorities, "");
  EXPECT_THAT(PodText("my-meta-0"), HasSubstr("KDB_TLS_DIR"));
  EXPECT_THAT(PodText("my-shard-1-0"), Not(HasSubstr("meta.key")));
  EXPECT_EQ(Condition("Secure"), "False PlainClientsAllowed");
  resources::Files connection = FilesOf("my-connection");
  EXPECT_EQ(connection["ca.crt"], FilesOf("my-authority")["tls.crt"]);
  EXPECT_THAT(connection["uri"], StartsWith("redis://"));
  EXPECT_THAT(connection["tlsUri"], StartsWith("rediss://"));
  const int writes = api_.writes;
  Restart();
  Round();
  Round();
  EXPECT_EQ(api_.writes, writes);
}

TEST_F(TlsSwitchTest, SecureNamesAllThatIsMissing) {
  Install(R"({"tls": {"cluster": false, "clients": "Disabled"}, "auth": {"disabled": true}})");
  EXPECT_EQ(Condition("Secure"), "False ClusterTLSOff");
  EXPECT_THAT(Message("Secure"), HasSubstr("spec.tls.clients"));
  EXPECT_THAT(Message("Secure"), HasSubstr("spec.auth.disabled"));
  PatchSpec(R"({"tls": {"cluster": true, "clients": "Required"}, "auth": null})");
  Round();
  EXPECT_EQ(Condition("Secure"), "False SwitchingTLS");
  Finish();
  EXPECT_EQ(Condition("Secure"), "True Protected");
  EXPECT_THAT(FilesOf("my-connection")["uri"], StartsWith("rediss://"));
  servers_.servers.erase(AddressOf("my-meta-2"));
  Pass();
  EXPECT_EQ(Condition("Secure"), "Unknown MembersUnavailable");
}

TEST_F(TlsSwitchTest, AnOlderClusterStaysPlainAlsoWithoutItsIdentity) {
  InstallOlder();
  Delete(kube::kConfigMap, "my-identity");
  Finish(/*restarts=*/true);
  Round();
  ExpectStarts(0, 0);
  EXPECT_THAT(PodText("my-proxy-0") + PodText("my-meta-0"), Not(HasSubstr("tls")));
  EXPECT_FALSE(Has(kube::kSecret, "my-authority"));
}

TEST_F(TlsSwitchTest, ANewClusterKeepsTlsWithoutItsIdentity) {
  Install();
  Delete(kube::kConfigMap, "my-identity");
  Finish(/*restarts=*/true);
  Round();
  ExpectStarts(1, 1);
  EXPECT_EQ(Get(kube::kConfigMap, "my-identity")["data"]["clusterTLS"], "true");
}

TEST_F(TlsSwitchTest, OnAndOffTakeThreeRollsEachWithANewOperatorInEveryPass) {
  InstallOlder();
  PatchSpec(R"({"tls": {"cluster": true, "clients": "Optional"}})");
  Finish(/*restarts=*/true);
  ExpectStep(api::TlsStep::kRequire);
  ExpectStarts(3, 1);
  PatchSpec(R"({"tls": {"cluster": false, "clients": "Disabled"}})");
  Finish(/*restarts=*/true);
  ExpectStep(api::TlsStep::kOff);
  ExpectStarts(6, 2);
  EXPECT_FALSE(Status().contains("tls"));
  EXPECT_FALSE(FilesOf("my-connection").contains("ca.crt"));
}

TEST_F(TlsSwitchTest, ForgottenFieldsKeepTheirValuesEvenDuringASwitch) {
  InstallOlder();
  PatchSpec(R"({"tls": {"cluster": true, "clients": "Required"}})");
  Round();
  PatchSpec(R"({"tls": null})");
  Finish(/*restarts=*/true);
  ExpectStep(api::TlsStep::kRequire);
  ExpectStarts(3, 1);
  EXPECT_EQ(Condition("Secure"), "True Protected");
  EXPECT_THAT(Message("Secure"),
              HasSubstr("spec.tls.cluster was removed, so its last value still applies: true"));
}

TEST_F(TlsSwitchTest, ForgottenFieldsRestartNoPodAndCauseNoFurtherWrites) {
  Install(R"({"tls": {"cluster": false, "clients": "Required"}})");
  PatchSpec(R"({"tls": null})");
  Finish(/*restarts=*/true);
  const int writes = api_.writes;
  Round();
  EXPECT_EQ(api_.writes, writes);
  ExpectStarts(1, 1);
  PatchSpec(R"({"tls": {"cluster": false, "clients": "Optional"}})");
  Finish();
  EXPECT_THAT(processes_["my-proxy-0"].flags, Contains("--client-tls=optional"));
  EXPECT_THAT(Message("Secure"), Not(HasSubstr("was removed")));
}

TEST_F(TlsSwitchTest, TheOperatorMayEndAfterEveryWrite) {
  InstallOlder();
  PatchSpec(R"({"tls": {"cluster": true}})");
  // A pass may change one object. Then its operator ends, and the pods follow what is there.
  for (int i = 0; i < 300 && (i == 0 || !IsFinished() || starts_["my-meta-0"] < 3); ++i) {
    int allowed = 1 + i % 3;
    api_.may_write = [&] { return allowed-- > 0; };
    Restart();
    Pass();
    api_.may_write = [] { return true; };
    StartPods();
  }
  ExpectStep(api::TlsStep::kRequire);
  ExpectStarts(3, 1);
}

TEST_F(TlsSwitchTest, ASwitchCanBeTakenBackAtAnyPoint) {
  InstallOlder();
  for (int rounds = 1; rounds < 26; rounds += 4) {
    PatchSpec(R"({"tls": {"cluster": true}})");
    for (int i = 0; i < rounds; ++i) Round();
    PatchSpec(R"({"tls": {"cluster": false}})");
    Finish();
    ExpectStep(api::TlsStep::kOff);
  }
}

TEST_F(TlsSwitchTest, TheLastStepWaitsForAPlainProxyThatDrains) {
  InstallOlder();
  Json draining = Get(kube::kPod, "my-proxy-0");
  draining["metadata"].update({{"name", "my-proxy-9"}, {"finalizers", {"drains"}}});
  ASSERT_TRUE(api_.Create(kube::kPod, draining).ok());
  PatchSpec(R"({"tls": {"cluster": true}})");
  for (int i = 0; i < 30; ++i) Round();
  EXPECT_EQ(Condition("Ready"), "False Restarting");
  EXPECT_THAT(Message("Ready"), HasSubstr("\"dial\"; the next one waits for my-proxy-9"));
  Patch(kube::kPod, "my-proxy-9", {{"metadata", {{"finalizers", nullptr}}}});
  Finish();
  ExpectStep(api::TlsStep::kRequire);
}

TEST_F(TlsSwitchTest, AnImageThatRefusesTheFlagsWorksOnceTlsIsOff) {
  stays_connected_ = false;
  on_start_ = [](Json& pod) {
    if (pod.dump().find("--tls") != std::string::npos) CrashServer(pod);
  };
  const auto admits = servers_.admits;
  servers_.admits = [&](const std::string& address, const tls::Pem& caller) {
    return caller == tls::Pem() && admits(address, caller);
  };
  CreateCluster(R"({"image": "kdb:latest"})");
  for (int i = 0; i < 3; ++i) Round();
  EXPECT_EQ(Condition("Ready"), "False ServersFail");
  PatchSpec(R"({"tls": {"cluster": false, "clients": "Disabled"}})");
  Finish();
  ExpectStep(api::TlsStep::kOff);
}

TEST_F(TlsSwitchTest, AHibernatingClusterNeedsNoSteps) {
  InstallOlder();
  PatchSpec(R"({"hibernate": true})");
  Finish();
  PatchSpec(R"({"hibernate": false, "tls": {"cluster": true}})");
  Finish();
  ExpectStep(api::TlsStep::kRequire);
  ExpectStarts(1, 1);
}

TEST_F(TlsSwitchTest, APausedClusterIsWatchedOverTlsAndNotChanged) {
  Install();
  const resources::Files files = FilesOf("my-certificates");
  PatchSpec(R"({"paused": true, "tls": {"caGeneration": 1, "cluster": false}})");
  Restart();
  Round();
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_EQ(FilesOf("my-certificates"), files);
}

}  // namespace
}  // namespace kdb::controller
