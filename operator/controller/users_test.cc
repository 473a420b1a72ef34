// KDBUsers, and the ACL file in a Secret.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/tls_fixture_test.h"
#include "pkg/acl/user.h"

namespace kdb::controller {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

constexpr char kNoPassword[] = R"({"passwordSecretName": null})";
constexpr char kOpenDefault[] = "user default on nopass ~* &* +@all\nuser a on >hunter2 +get\n";

class UsersTest : public TlsFixture {
 protected:
  UsersTest() {
    Install(R"({"tls": {"cluster": false, "clients": "Disabled"}})");
    servers_.calls.clear();
    WriteSecret("app", {{"password",
                         "\xEF\xBB\xBF"
                         "first one\r\n\r\nsecond\r\n"}});
  }

  void Declare(const std::string& name, const std::string& more = "{}") {
    Json user{
        {"metadata", {{"name", name}, {"namespace", "shop"}}},
        {"spec", {{"cluster", "my"}, {"rules", "~app:* +get"}, {"passwordSecretName", "app"}}}};
    user["spec"].merge_patch(Json::parse(more));
    ASSERT_TRUE(api_.Create(kube::kUser, user).ok());
  }
  void UseFile(const std::string& content) {
    WriteSecret("acl", {{"users.acl", content}});
    PatchSpec(R"({"auth": {"usersSecretName": "acl"}})");
  }
  void Poll() { PassAfter(std::chrono::seconds(15)); }
  // Empty: there is no such user.
  std::string RulesOf(const std::string& name) {
    for (const catalog::User& user : servers_.catalog.users()) {
      if (user.name() == name) return user.rules();
    }
    return "";
  }
  bool Accepts(const std::string& name, const std::string& password) {
    return acl::User::Parse(RulesOf(name)).value().Accepts(acl::HashPassword(password));
  }
  std::string GeneratedPassword() { return FilesOf("my-user-app")["password"]; }
  // "Applied: ..."
  std::string StateOf(const std::string& name) {
    const Json user = Get(kube::kUser, name);
    const Json& ready = kube::ConditionOf(user, "Ready");
    return kube::TextAt(ready, "/reason") + ": " + kube::TextAt(ready, "/message");
  }
};

TEST_F(UsersTest, AUserFollowsItsObjectAndItsSecret) {
  Declare("app");
  Declare("elsewhere", R"({"cluster": "other"})");
  Pass();
  const acl::User user = acl::User::Parse(RulesOf("app")).value();
  EXPECT_TRUE(user.Accepts(acl::HashPassword("first one")));
  EXPECT_TRUE(user.Accepts(acl::HashPassword("second")));
  EXPECT_THAT(RulesOf("app"), HasSubstr("~app:*"));
  EXPECT_THAT(StateOf("app"), HasSubstr("Applied"));
  const int writes = api_.writes;
  Restart();
  Poll();
  EXPECT_EQ(api_.writes, writes);
  WriteSecret("app", {{"password", "third"}});
  Poll();
  EXPECT_THAT(acl::User::Parse(RulesOf("app"))->hashes(), ElementsAre(acl::HashPassword("third")));
  Delete(kube::kUser, "app");
  Restart();
  Pass();
  EXPECT_THAT(servers_.calls, ElementsAre("setuser app", "setuser app", "deluser app"));
}

TEST_F(UsersTest, AMistakeKeepsTheUserAndHoldsUpNoOther) {
  Declare("app");
  Pass();
  const std::string rules = RulesOf("app");
  Patch(kube::kUser, "app", {{"spec", {{"rules", "+get hunter2"}}}});
  Declare("lost", R"({"passwordSecretName": "none"})");
  Declare("other", R"({"username": "Other_1"})");
  Declare("twin", R"({"username": "app"})");
  Pass();
  EXPECT_EQ(RulesOf("app"), rules);
  EXPECT_THAT(StateOf("app"), HasSubstr("UsersInvalid: spec.rules"));
  EXPECT_THAT(StateOf("app"), Not(HasSubstr("hunter2")));
  EXPECT_EQ(StateOf("lost"), "SecretMissing: there is no Secret none");
  EXPECT_EQ(StateOf("twin"), "NameConflict: the user app is declared by KDBUser app");
  EXPECT_NE(RulesOf("Other_1"), "");
  EXPECT_EQ(Condition("Ready"), "True Healthy");
}

TEST_F(UsersTest, TheFileWorksAsPeopleSaveIt) {
  catalog::User& by_hand = *servers_.catalog.add_users();
  by_hand.set_name("manual");
  by_hand.set_rules("off");
  UseFile("\xEF\xBB\xBF# ours\r\n\r\nuser a on >hunter2 +get\r\nuser b off\r\n");
  Pass();
  EXPECT_THAT(servers_.calls, ElementsAre("setuser a", "setuser b"));
  UseFile("user a on >hunter2 +get\n\nuser c on hunter2\n");
  Poll();
  EXPECT_EQ(Condition("Ready"), "False UsersInvalid");
  EXPECT_THAT(Message("Ready"), HasSubstr("line 3"));
  EXPECT_THAT(Status().dump(), Not(HasSubstr("hunter2")));
  Delete(kube::kSecret, "acl");
  Poll();
  EXPECT_EQ(Condition("Ready"), "False SecretMissing");
  EXPECT_NE(RulesOf("b"), "");
  PatchSpec(R"({"auth": null})");
  Pass();
  EXPECT_THAT(servers_.calls, ElementsAre("setuser a", "setuser b", "deluser a", "deluser b"));
  EXPECT_EQ(RulesOf("manual"), "off");
}

TEST_F(UsersTest, SecureNamesAUserWithoutAPassword) {
  PatchSpec(R"({"auth": {"disabled": true}})");
  UseFile(kOpenDefault);
  Pass();
  Pass();
  EXPECT_THAT(Message("Secure"), HasSubstr("the user default has the rule nopass"));
}

TEST_F(UsersTest, AUserWithoutAPasswordGetsOneAndKeepsIt) {
  Declare("app", R"({"passwordSecretName": null, "username": "a@b:c"})");
  Pass();
  const std::string password = GeneratedPassword();
  EXPECT_EQ(password.size(), 24U);
  EXPECT_TRUE(Accepts("a@b:c", password));
  EXPECT_EQ(FilesOf("my-user-app")["uri"],
            "redis://a%40b%3Ac:" + password + "@my-proxy.shop.svc:6379");
  EXPECT_THAT(StateOf("app"),
              HasSubstr("Applied: the cluster has this user, and the Secret my-user-app"));
  const int writes = api_.writes;
  Restart();
  Poll();
  EXPECT_EQ(api_.writes, writes);
  Patch(kube::kSecret, "my-user-app", {{"metadata", {{"ownerReferences", nullptr}}}});
  Poll();
  EXPECT_EQ(GeneratedPassword(), password);
}

TEST_F(UsersTest, ADeletedSecretOrANewUserGetsANewPassword) {
  Declare("app", kNoPassword);
  Pass();
  const std::string first = GeneratedPassword();
  Delete(kube::kSecret, "my-user-app");
  Poll();
  const std::string second = GeneratedPassword();
  EXPECT_FALSE(Accepts("app", first));
  EXPECT_TRUE(Accepts("app", second));
  Delete(kube::kUser, "app");
  Declare("app", kNoPassword);
  Pass();
  EXPECT_FALSE(Accepts("app", second));
  EXPECT_TRUE(Accepts("app", GeneratedPassword()));
}

TEST_F(UsersTest, AnOperatorThatIsKilledAfterTheSecretKeepsThePassword) {
  Declare("app", kNoPassword);
  servers_.may_write = [] { return false; };
  Pass();
  const std::string password = GeneratedPassword();
  servers_.may_write = [] { return true; };
  Restart();
  Pass();
  EXPECT_TRUE(Accepts("app", password));
}

TEST_F(UsersTest, AForeignSecretIsNeitherReadNorChangedUntilTheUserNamesIt) {
  WriteSecret("my-user-app", {{"password", "theirs"}});
  const Json before = Get(kube::kSecret, "my-user-app");
  Declare("app", kNoPassword);
  Pass();
  EXPECT_THAT(StateOf("app"), HasSubstr("NameConflict: the Secret my-user-app"));
  EXPECT_EQ(RulesOf("app"), "");
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  Patch(kube::kUser, "app", {{"spec", {{"passwordSecretName", "my-user-app"}}}});
  Pass();
  EXPECT_TRUE(Accepts("app", "theirs"));
  EXPECT_EQ(Get(kube::kSecret, "my-user-app"), before);
}

TEST_F(UsersTest, AUserWithALoginOfItsOwnHasNoGeneratedSecret) {
  Declare("open", R"({"passwordSecretName": null, "rules": "nopass"})");
  Declare("hashed",
          Json{{"passwordSecretName", nullptr}, {"rules", "#" + acl::HashPassword("x")}}.dump());
  Declare("app", kNoPassword);
  Pass();
  Patch(kube::kUser, "app", {{"spec", {{"passwordSecretName", "my-user-app"}}}});
  Pass();
  EXPECT_TRUE(Accepts("app", GeneratedPassword()));
  Patch(kube::kUser, "app", {{"spec", {{"passwordSecretName", "app"}}}});
  Pass();
  for (const char* name : {"my-user-open", "my-user-hashed", "my-user-app"}) {
    EXPECT_FALSE(Has(kube::kSecret, name)) << name;
  }
}

TEST_F(UsersTest, TheGeneratedSecretLosesAnAnnotationThatLeavesTheSpec) {
  Declare("app", kNoPassword);
  PatchSpec(R"({"commonAnnotations": {"mirror": "yes"}})");
  Finish();
  ASSERT_EQ(kube::AnnotationOf(Get(kube::kSecret, "my-user-app"), "mirror"), "yes");
  PatchSpec(R"({"commonAnnotations": null})");
  Finish();
  EXPECT_EQ(kube::AnnotationOf(Get(kube::kSecret, "my-user-app"), "mirror"), "");
}

TEST_F(UsersTest, TheGeneratedSecretFollowsTheClientsTls) {
  Declare("app", kNoPassword);
  PatchSpec(R"({"tls": {"clients": "Required"}})");
  Finish();
  Poll();
  EXPECT_THAT(FilesOf("my-user-app")["uri"], HasSubstr("rediss://app:"));
  EXPECT_THAT(FilesOf("my-user-app")["ca.crt"], HasSubstr("BEGIN CERTIFICATE"));
}

TEST_F(UsersTest, TheUsersOfADeletedClusterAreNotReady) {
  Declare("app");
  Pass();
  Delete(kube::kCluster, "my");
  Pass();
  EXPECT_EQ(StateOf("app"), "ClusterMissing: there is no KDBCluster my");
}

TEST_F(UsersTest, TheFilesOpenDefaultIsIgnoredAndReportedOnce) {
  UseFile(kOpenDefault);
  Pass();
  Restart();
  Poll();
  EXPECT_THAT(servers_.calls, ElementsAre("setuser a"));
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_THAT(Message("Secure"), HasSubstr("default is ignored"));
  std::vector<std::string> types;
  for (const std::string& name : api_.NamesOf(kube::kEvent)) {
    const Json event = Get(kube::kEvent, name);
    if (event["reason"] == "NopassIgnored") types.push_back(kube::TextAt(event, "/type"));
  }
  EXPECT_THAT(types, ElementsAre("Warning"));
  UseFile("user a on >hunter2 +get\n");
  Poll();
  EXPECT_THAT(Message("Secure"), Not(HasSubstr("is ignored")));
}

TEST_F(UsersTest, AnOpenDefaultRemovesNoPasswordThatTheFileOrACommandHasSet) {
  PatchSpec(R"({"auth": {"disabled": true}})");
  UseFile("user default on >sesame ~* +@all\n");
  Pass();
  const std::string rules = RulesOf("default");
  ASSERT_THAT(rules, HasSubstr(acl::HashPassword("sesame")));
  UseFile(kOpenDefault);
  Poll();
  EXPECT_EQ(RulesOf("default"), rules);
  for (catalog::User& user : *servers_.catalog.mutable_users()) user.clear_declared_by();
  Poll();
  EXPECT_EQ(RulesOf("default"), rules);
  EXPECT_THAT(Message("Secure"), HasSubstr("default is ignored"));
}

TEST_F(UsersTest, AClusterThatAlreadyRunsWithTheOpenDefaultKeepsIt) {
  catalog::User& user = *servers_.catalog.add_users();
  user.set_name("default");
  user.set_rules(acl::User::Parse("on nopass ~* &* +@all")->Text());
  user.set_declared_by("auth.usersSecretName");
  UseFile(kOpenDefault);
  Pass();
  EXPECT_THAT(servers_.calls, ElementsAre("setuser a"));
  EXPECT_THAT(Message("Secure"), HasSubstr("the user default has the rule nopass"));
  EXPECT_THAT(Message("Secure"), Not(HasSubstr("is ignored")));
}

TEST_F(UsersTest, ADefaultThatUsesThePasswordFileIsAsSecureAsTheBuiltInOne) {
  catalog::User& user = *servers_.catalog.add_users();
  user.set_name("default");
  for (const char* rules : {"on nopass ~* +@all", "on ~* +@all password-file"}) {
    user.set_rules(rules);
    Poll();
    EXPECT_THAT(Message("Secure"), Not(HasSubstr("the user default"))) << rules;
  }
  PatchSpec(R"({"auth": {"disabled": true}})");
  Poll();
  EXPECT_THAT(Message("Secure"), HasSubstr("clients need no password"));
}

TEST_F(UsersTest, ACommentInTheSecretIsNoPassword) {
  WriteSecret("app", {{"password", "# note\nword"}});
  Declare("app");
  Pass();
  EXPECT_THAT(acl::User::Parse(RulesOf("app"))->hashes(), ElementsAre(acl::HashPassword("word")));
  EXPECT_THAT(StateOf("app"), HasSubstr("comments are ignored (line 1)"));
}

TEST_F(UsersTest, AUserIsNotAppliedWhileAProxyLacksItsRevocation) {
  servers_.unconfirmed.add_unconfirmed("app");
  servers_.unconfirmed.add_late_proxies("my-proxy-1:6379");
  Declare("app");
  Declare("other");
  Pass();
  EXPECT_THAT(StateOf("app"), ::testing::ContainsRegex("ProxyBehind: .*stored.*my-proxy-1"));
  EXPECT_THAT(StateOf("other"), HasSubstr("Applied"));
  servers_.unconfirmed.Clear();
  Poll();
  EXPECT_THAT(StateOf("app"), HasSubstr("Applied"));
}

TEST_F(UsersTest, AKdbUserOpensTheClusterOnlyWhileItExists) {
  UseFile(kOpenDefault);
  Declare("default", R"({"rules": "nopass +get", "passwordSecretName": null})");
  Pass();
  Poll();
  EXPECT_THAT(StateOf("default"), HasSubstr("Applied"));
  EXPECT_THAT(RulesOf("default"), HasSubstr("nopass"));
  Delete(kube::kUser, "default");
  Poll();
  EXPECT_EQ(RulesOf("default"), "");
}

TEST_F(UsersTest, NoUserIsRemovedBeforeTheObjectsAreListed) {
  Declare("app");
  Pass();
  servers_.calls.clear();
  kube::Store partial;
  for (const kube::Kind& kind : kube::kWatchedKinds) {
    for (const kube::Object& object : store_.All(kind)) {
      if (kind != kube::kUser) partial.Put(kind, *object);
    }
  }
  Reconciler(
      Environment{.api = api_,
                  .store = partial,
                  .open_database =
                      [&](auto&, auto&) { return std::make_unique<tasks::FakeDatabase>(servers_); },
                  .clock = clock_,
                  .metrics = metrics_,
                  .logger = obs::NullLogger(),
                  .platform = {}})
      .Run({"shop", "my"});
  EXPECT_THAT(servers_.calls, IsEmpty());
}

TEST_F(UsersTest, ARuleThatNeedsTheFinalizationIsNamedAsTheCause) {
  servers_.user_calls = absl::FailedPreconditionError("the upgrade is not finalized");
  Declare("app");
  Pass();
  EXPECT_THAT(StateOf("app"), HasSubstr("UpgradeNeeded"));
  servers_.user_calls = absl::OkStatus();
  Poll();
  EXPECT_THAT(StateOf("app"), HasSubstr("Applied"));
}

}  // namespace
}  // namespace kdb::controller
