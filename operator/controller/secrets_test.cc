// Secrets that another controller writes late, or replaces in one step.
#include <gmock/gmock.h>

#include <chrono>
#include <string>

#include "operator/controller/tls_fixture_test.h"

namespace kdb::controller {
namespace {

class SecretsTest : public TlsFixture {
 protected:
  void StartWithPassword() {
    servers_.admits = [](auto&, auto&) { return true; };  // this cluster has no TLS
    WriteSecret("pw", {{"password", "old"}});
    Start(R"({"auth": {"secretName": "pw"}})");
  }
  std::string Published() { return FilesOf("my-connection")["password"]; }
  // Returns whether a proxy's pod has changed, which makes its kubelet update the files.
  bool RemindsAfter(int seconds) {
    const Json before = Get(kube::kPod, "my-proxy-1");
    PassAfter(std::chrono::seconds(seconds));
    return Get(kube::kPod, "my-proxy-1") != before;
  }
  void ExpectTenMinutes() {
    Rounds(8);
    PassAfter(std::chrono::minutes(9));
    EXPECT_EQ(Condition("Ready"), "False SecretMissing");
    EXPECT_EQ(Condition("Stalled"), "False NoFailure");
    PassAfter(std::chrono::minutes(1));
    EXPECT_EQ(Condition("Stalled"), "True SecretMissing");
  }
};

TEST_F(SecretsTest, APasswordMayBeTenMinutesLate) {
  CreateCluster(R"({"auth": {"secretName": "late"}})");
  ExpectTenMinutes();
}

TEST_F(SecretsTest, ACertificateMayBeTenMinutesLate) {
  Install();
  PatchSpec(R"({"tls": {"clientsSecretName": "late"}})");
  ExpectTenMinutes();
}

TEST_F(SecretsTest, AnAclFileMayBeTenMinutesLate) {
  Install();
  PatchSpec(R"({"auth": {"usersSecretName": "late"}})");
  ExpectTenMinutes();
}

TEST_F(SecretsTest, APasswordIsPublishedAfterTheProxiesHaveLoadedIt) {
  StartWithPassword();
  EXPECT_FALSE(RemindsAfter(5));
  WriteSecret("pw", {{"password", "new"}});
  EXPECT_TRUE(RemindsAfter(5));
  EXPECT_TRUE(RemindsAfter(19));
  EXPECT_EQ(Published(), "old");
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  PassAfter(std::chrono::seconds(1));
  EXPECT_EQ(Published(), "new");
  EXPECT_TRUE(RemindsAfter(5));
  EXPECT_FALSE(RemindsAfter(20));
}

TEST_F(SecretsTest, ASecondChangeAndANewOperatorEachWaitAgain) {
  StartWithPassword();
  for (const char* password : {"second", "third"}) {
    WriteSecret("pw", {{"password", password}});
    Rounds(4);
  }
  Restart();
  Rounds(4);
  EXPECT_EQ(Published(), "old");
  Rounds(1);
  EXPECT_EQ(Published(), "third");
}

TEST_F(SecretsTest, AnotherSecretIsPublishedAfterTheProxiesHaveRestarted) {
  StartWithPassword();
  WriteSecret("other", {{"password", "new"}});
  PatchSpec(R"({"auth": {"secretName": "other"}})");
  Pass();
  PassAfter(std::chrono::minutes(1));
  EXPECT_EQ(Published(), "old");
  EXPECT_THAT(Message("Secure"), ::testing::HasSubstr("the old password stays valid"));
  Rounds(2);
  EXPECT_EQ(Published(), "new");
}

TEST_F(SecretsTest, ADeletedConnectionSecretReturnsWithTheNewPassword) {
  StartWithPassword();
  WriteSecret("pw", {{"password", "new"}});
  Pass();
  Delete(kube::kSecret, "my-connection");
  Pass();
  EXPECT_EQ(Published(), "new");
}

TEST_F(SecretsTest, HibernationKeepsThePasswordAndWakingNeedsNoWait) {
  StartWithPassword();
  PatchSpec(R"({"hibernate": true})");
  Rounds(8);
  EXPECT_EQ(Published(), "old");
  WriteSecret("pw", {{"password", "new"}});
  PatchSpec(R"({"hibernate": false})");
  Pass();
  EXPECT_EQ(Published(), "new");
}

}  // namespace
}  // namespace kdb::controller
