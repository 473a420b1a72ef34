// Renewal, rotation and repair of certificates, with the operator's CA and with the user's.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/tls_fixture_test.h"
#include "pkg/testing/tls/test_chain.h"

namespace kdb::controller {
namespace {

using std::chrono::days;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::SizeIs;

class CertificatesTest : public TlsFixture {
 protected:
  static constexpr char kUsersSecrets[] = R"({"tls": {"clusterSecrets":
      {"meta": "meta", "kv": "kv", "proxy": "proxy", "admin": "admin"}}})";

  tls::KeyPair NewCa() { return tls::NewAuthority("company", Now()).value(); }
  // As cert-manager writes it.
  void Give(const tls::KeyPair& ca, const std::string& secret, const std::string& uri) {
    const tls::KeyPair pair = tls::Issue(ca, {.name = secret, .uris = {uri}}, Now()).value();
    WriteSecret(secret,
                {{"tls.crt", pair.certificate}, {"tls.key", pair.key}, {"ca.crt", ca.certificate}});
  }
  void GiveAll(const tls::KeyPair& ca) {
    for (const std::string role : api::kTlsRoles) Give(ca, role, "kdb://my.shop/" + role);
  }
  void ExpectOnlyTrust(const std::string& authority) {
    for (const auto& [pod, process] : processes_) {
      EXPECT_EQ(process.cluster.authorities, authority) << pod;
      EXPECT_EQ(starts_[pod], 1) << pod;
    }
    EXPECT_EQ(Condition("Ready"), "True Healthy");
  }
  std::string OwnCa() { return FilesOf("my-authority")["tls.crt"]; }
};

TEST_F(CertificatesTest, TheyAreRenewedHalfwayWithoutARestart) {
  Install();
  const resources::Files first = FilesOf("my-certificates");
  clock_.now += days(180);
  Finish();
  EXPECT_EQ(FilesOf("my-certificates"), first);
  clock_.now += days(5);
  Round();
  Round();
  for (const char* file : {"meta.key", "kv.key", "proxy.key", "admin.key", "clients.key"}) {
    EXPECT_NE(File(file), first.at(file)) << file;
  }
  ExpectOnlyTrust(first.at("ca.crt"));
  EXPECT_NE(kube::AnnotationOf(Get(kube::kPod, "my-meta-0"), "kdb.eraft.io/certificates"), "");
}

TEST_F(CertificatesTest, EachStepOfARotationWaitsForEveryPod) {
  Install(R"({"tls": {"clientOverlap": "0s"}})");
  for (const std::string slow : {"my-shard-1-2", "my-proxy-1"}) {
    const std::string old = OwnCa();
    PatchSpec(slow == "my-proxy-1" ? R"({"tls": {"caGeneration": 2}})"
                                   : R"({"tls": {"caGeneration": 1}})");
    for (const std::string step : {"Trusting", "Reissuing", "Dropping"}) {
      slow_kubelets_ = {slow};
      for (int i = 0; i < 3; ++i) {
        Restart();
        Round();
      }
      ASSERT_EQ(RotationStep(), step);
      EXPECT_THAT(Message("Secure"), HasSubstr("waiting for " + slow));
      slow_kubelets_.clear();
      StartPods();
    }
    Finish();
    EXPECT_NE(OwnCa(), old);
    ExpectOnlyTrust(OwnCa());
    EXPECT_EQ(FilesOf("my-connection")["ca.crt"], OwnCa());
  }
  const std::string last = OwnCa();
  PatchSpec(R"({"tls": {"caGeneration": null}})");
  Finish();
  EXPECT_EQ(OwnCa(), last);
}

TEST_F(CertificatesTest, ARotationThatWaitsForGoodIsStalled) {
  Install();
  PatchSpec(R"({"tls": {"caGeneration": 1}})");
  slow_kubelets_ = {"my-proxy-1"};
  for (int i = 0; i < 3; ++i) Round();
  EXPECT_EQ(Condition("Stalled"), "False NoFailure");
  clock_.now += std::chrono::minutes(10);
  Round();
  EXPECT_EQ(Condition("Stalled"), "True Rotating");
  EXPECT_THAT(Message("Stalled"), HasSubstr("waiting for my-proxy-1"));
}

TEST_F(CertificatesTest, ARotationSurvivesAnEndAfterEveryWrite) {
  Install(R"({"tls": {"clientOverlap": "0s"}})");
  const std::string old = OwnCa();
  PatchSpec(R"({"tls": {"caGeneration": 1}})");
  for (int i = 0; i < 60 && (File("ca.crt") == old || !File("rotation").empty()); ++i) {
    int allowed = 1 + i % 2 * 8;
    api_.may_write = [&] { return allowed-- > 0; };
    Restart();
    Pass();
    api_.may_write = [] { return true; };
    StartPods();
  }
  Finish();
  EXPECT_NE(OwnCa(), old);
  ExpectOnlyTrust(OwnCa());
}

TEST_F(CertificatesTest, ClientsGetANewCaThirtyDaysBeforeTheProxiesUseIt) {
  Install();
  const std::string old = File("clients.crt");
  PatchSpec(R"({"tls": {"caGeneration": 1}})");
  Finish();
  clock_.now += days(29);
  Finish();
  EXPECT_EQ(RotationStep(), "WaitingForClients");
  EXPECT_EQ(File("clients.crt"), old);
  EXPECT_THAT(Describe(FilesOf("my-connection")["ca.crt"]), SizeIs(2));
  clock_.now += days(1);
  Finish();
  Round();
  EXPECT_NE(processes_["my-proxy-0"].clients.certificate, old);
  EXPECT_EQ(FilesOf("my-connection")["ca.crt"], OwnCa());
}

// cloudnative-pg#10433: a new CA locks the operator out of pods that still have the old one.
TEST_F(CertificatesTest, ALostCaIsReplacedWithoutLockingTheOperatorOut) {
  Install();
  Delete(kube::kSecret, "my-authority");
  do {
    Round();
    ASSERT_EQ(Condition("Ready"), "True Healthy");
  } while (!IsFinished() && clock_.now < std::chrono::minutes(10));
  ExpectOnlyTrust(OwnCa());
}

TEST_F(CertificatesTest, LostOrDamagedFilesAreRepairedBeforeAServerIsCalled) {
  Install();
  const std::string authority = OwnCa();
  Give(NewCa(), "foreign", "kdb://my.shop/admin");
  resources::Files foreign = FilesOf("foreign");
  const std::vector<resources::Files> damages{
      {{"admin.crt", foreign["tls.crt"]}, {"admin.key", foreign["tls.key"]}},
      {{"clients.crt", foreign["tls.crt"]}, {"clients.key", foreign["tls.key"]}},
      {{"admin.key", File("kv.key")}},
      {{"ca.crt", "garbage"}, {"kv.crt", ""}},
      {}};
  for (const resources::Files& damage : damages) {
    damage.empty() ? Delete(kube::kSecret, "my-certificates")
                   : WriteSecret("my-certificates", damage);
    Restart();
    Round();
    ExpectOnlyTrust(authority);
    EXPECT_NE(File("clients.crt"), foreign["tls.crt"]);
  }
}

// percona-xtradb-cluster-operator#2411: the operator's own CA expires.
TEST_F(CertificatesTest, TheCaIsReplacedLongBeforeItExpires) {
  Install();
  const std::string first = OwnCa();
  for (int i = 0; i < 21; ++i) {
    clock_.now += days(179);
    Finish();
    EXPECT_GT(Describe(File("kv.crt"))[0].not_after, Now() + 180 * 86400);
  }
  EXPECT_NE(OwnCa(), first);
  ExpectOnlyTrust(OwnCa());
}

// CrunchyData/postgres-operator#3269: certificates that have expired are never renewed.
TEST_F(CertificatesTest, AnOperatorThatWasAwayForYearsReplacesAllAtOnce) {
  Install();
  clock_.now += days(4000);
  Restart();
  Finish();
  ExpectOnlyTrust(OwnCa());
}

// cloudnative-pg#3269: more names in the spec do not reach the certificate.
// cluster-api#4304: a new certificate is not valid yet where the clock is ten minutes behind.
TEST_F(CertificatesTest, NewHostsGetABackdatedCertificateAtOnce) {
  Install();
  PatchSpec(R"({"tls": {"hosts": ["redis.example.com", "2001:db8::1"]}})");
  Round();
  const tls::CertificateInfo issued = Describe(processes_["my-proxy-0"].clients.certificate)[0];
  EXPECT_THAT(issued.hosts, Contains("redis.example.com"));
  EXPECT_THAT(issued.hosts, Contains("my-proxy.shop.svc"));
  EXPECT_TRUE(issued.uris.empty());
  EXPECT_LT(issued.not_before, Now() - 600);
  Restart();
  Round();
  EXPECT_EQ(File("clients.crt"), issued.pem);
  ExpectOnlyTrust(OwnCa());
}

TEST_F(CertificatesTest, ASecretOfSomebodyElseIsLeftAlone) {
  WriteSecret("my-authority", {{"tls.crt", "theirs"}});
  CreateCluster(kUsualTls);
  Pass();
  EXPECT_EQ(Condition("Ready"), "False NameConflict");
  EXPECT_EQ(OwnCa(), "theirs");
}

TEST_F(CertificatesTest, ANewClusterWaitsForTheUsersSecretsAndIsNeverPlain) {
  CreateCluster(kUsualTls);
  PatchSpec(kUsersSecrets);
  Pass();
  EXPECT_EQ(Condition("Ready"), "False SecretMissing");
  EXPECT_EQ(Condition("Stalled"), "False NoFailure");
  EXPECT_THAT(Get(kube::kStatefulSet, "my-meta").dump(), HasSubstr("--tls=require"));
  const tls::KeyPair ca = NewCa();
  GiveAll(ca);
  Finish();
  ExpectOnlyTrust(ca.certificate);
}

TEST_F(CertificatesTest, TheSourceChangesBothWaysWithoutARestart) {
  Install();
  const tls::KeyPair ca = NewCa();
  GiveAll(ca);
  PatchSpec(kUsersSecrets);
  Finish();
  ExpectOnlyTrust(ca.certificate);
  PatchSpec(R"({"tls": null})");
  Finish();
  ExpectOnlyTrust(OwnCa());
}

// cert-manager#2478 and #5851: Secrets get a new CA one by one, and each has only its own ca.crt.
TEST_F(CertificatesTest, TheUsersCaMayChangeWithoutOverlap) {
  GiveAll(NewCa());
  Install(kUsersSecrets);
  const tls::KeyPair ca = NewCa();
  slow_kubelets_ = {"my-meta-1"};
  for (const std::string role : api::kTlsRoles) {
    Give(ca, role, "kdb://my.shop/" + role);
    Round();
    Round();
  }
  slow_kubelets_.clear();
  Finish();
  ExpectOnlyTrust(ca.certificate);
}

// cert-manager#5864: a certificate outlives its CA, and only the certificate's date is watched.
TEST_F(CertificatesTest, ACaThatExpiresFirstIsReported) {
  const tls::KeyPair ca = NewCa();
  GiveAll(ca);
  WriteSecret("trust", {{"ca.crt", testing::Reissued(ca, ca, Now() + 60 * 86400)}});
  Json spec = Json::parse(kUsersSecrets);
  spec["tls"]["clusterSecrets"]["trust"] = "trust";
  Install(spec.dump());
  EXPECT_THAT(Message("Secure"), HasSubstr("outlives its CA"));
  clock_.now += days(44);  // more than a quarter of its life is left
  Round();
  EXPECT_NE(Condition("Secure"), "False CertificateExpiring");
  clock_.now += days(2);
  Round();
  EXPECT_EQ(Condition("Secure"), "False CertificateExpiring");
  EXPECT_THAT(Message("Secure"), HasSubstr("the CA of the certificate"));
}

TEST_F(CertificatesTest, ABadSecretOfTheUsersNeverReachesAPod) {
  const tls::KeyPair ca = NewCa();
  GiveAll(ca);
  Install(kUsersSecrets);
  const std::string good = File("kv.crt");
  const auto expect_refusal = [&](const std::string& reason, const std::string& text) {
    Restart();
    Round();
    EXPECT_EQ(Condition("Secure"), "False " + reason);
    EXPECT_THAT(Message("Ready"), HasSubstr(text));
    EXPECT_THAT(Status().dump(), Not(HasSubstr("PRIVATE")));
    EXPECT_EQ(Condition("Available"), "True Serving");
    EXPECT_EQ(File("kv.crt"), good);
  };
  Give(ca, "kv", "kdb://my.shop/proxy");
  expect_refusal("CertificateInvalid", "needs kdb://my.shop/kv");
  Give(ca, "kv", "kdb://other.shop/kv");
  expect_refusal("CertificateInvalid", "names kdb://other.shop/kv");
  WriteSecret("kv", {{"tls.key", File("meta.key")}});
  expect_refusal("CertificateInvalid", "the Secret kv: tls.key");
  WriteSecret("kv", {{"ca.crt", ""}});
  expect_refusal("CertificateInvalid", "the Secret kv: ca.crt");
  Delete(kube::kSecret, "kv");
  expect_refusal("SecretMissing", "no Secret kv");
}

TEST_F(CertificatesTest, APublicCertificateGivesItsHostAndItsIntermediatesExpiry) {
  const tls::KeyPair middle = NewCa();
  const tls::KeyPair leaf =
      tls::Issue(middle, {.name = "db", .hosts = {"db.example.com"}}, Now()).value();
  const std::string intermediate = testing::Reissued(middle, NewCa(), Now() + 20 * 86400);
  WriteSecret("public", {{"tls.crt", leaf.certificate + intermediate}, {"tls.key", leaf.key}});
  Install(R"({"tls": {"hosts": ["*.example.com", "other.example.com", "db.example.com"]}})");
  EXPECT_THAT(FilesOf("my-connection")["tlsUri"], HasSubstr("@my-proxy.shop.svc:6379"));
  PatchSpec(R"({"tls": {"clientsSecretName": "public"}})");
  Finish();
  EXPECT_THAT(FilesOf("my-connection")["tlsUri"], HasSubstr("@db.example.com:6379"));
  EXPECT_THAT(FilesOf("my-connection")["uri"], HasSubstr("@my-proxy.shop.svc:6379"));
  PatchSpec(R"({"tls": {"hosts": ["other.example.com"]}})");
  Finish();
  EXPECT_THAT(FilesOf("my-connection")["tlsUri"], HasSubstr("@my-proxy.shop.svc:6379"));
  clock_.now += days(16);
  Round();
  EXPECT_EQ(Condition("Secure"), "False CertificateExpiring");
  EXPECT_THAT(Message("Secure"), HasSubstr("the CA of the certificate for clients expires"));
}

TEST_F(CertificatesTest, OnlyTheClientCaSecretDemandsCertificatesOfClients) {
  Install();
  const tls::KeyPair ca = NewCa();
  Give(ca, "public", "https://example.com");
  PatchSpec(R"({"tls": {"clientsSecretName": "public"}})");
  Finish();
  EXPECT_EQ(processes_["my-proxy-0"].clients.certificate, FilesOf("public")["tls.crt"]);
  EXPECT_EQ(processes_["my-proxy-0"].clients.authorities, "");
  EXPECT_EQ(FilesOf("my-connection")["ca.crt"], ca.certificate);
  PatchSpec(R"({"tls": {"clientCASecretName": "applications"}})");
  Round();
  EXPECT_EQ(Condition("Ready"), "False SecretMissing");
  EXPECT_EQ(starts_["my-proxy-0"], 1);
  WriteSecret("applications", {{"ca.crt", ca.certificate}});
  Finish();
  EXPECT_EQ(processes_["my-proxy-0"].clients.authorities, ca.certificate);
}

TEST_F(CertificatesTest, OnlyAnEmptyNameTurnsClientCertificatesOff) {
  const tls::KeyPair ca = NewCa();
  WriteSecret("applications", {{"ca.crt", ca.certificate}});
  Install(R"({"tls": {"clientCASecretName": "applications"}})");
  PatchSpec(R"({"tls": null})");
  Finish(/*restarts=*/true);
  EXPECT_EQ(processes_["my-proxy-0"].clients.authorities, ca.certificate);
  PatchSpec(R"({"tls": {"clientCASecretName": ""}})");
  Finish();
  EXPECT_EQ(processes_["my-proxy-0"].clients.authorities, "");
  EXPECT_FALSE(Status().contains("declaredTLS"));
}

}  // namespace
}  // namespace kdb::controller
