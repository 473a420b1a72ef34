#include "pkg/ctl/user_commands.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/acl/user.h"
#include "pkg/acl/user_totals.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::ctl {
namespace {

metapb::UsersReply OneStoredUser() {
  metapb::UsersReply users;
  catalog::User& user = *users.add_users();
  user.set_name("app");
  user.set_rules(acl::User::Parse("on >secret ~a* +get")->Text());
  user.set_version(7);
  user.set_declared_by("KDBUser app");
  return users;
}

TEST(UserCommandsTest, TheListHasNoHashes) {
  EXPECT_EQ(FormatUsers(OneStoredUser(), Output::kText),
            "default has all rights, and the proxies' password-file\n"
            "user app on sanitize-payload #<hidden> ~a* resetchannels -@all +get"
            "  # declared by KDBUser app\n");
  EXPECT_THAT(FormatUsers(OneStoredUser(), Output::kJson),
              ::testing::Not(::testing::HasSubstr(acl::HashPassword("secret"))));
}

TEST(UserCommandsTest, SetChangesTheStoredVersion) {
  const rpc::UserChanges changes = PlanSetUser(OneStoredUser(), "app", "nopass\r\n+set\n").value();
  EXPECT_EQ(changes.at(0).version(), 7u);
  EXPECT_EQ(changes.at(0).rules(), "on nopass sanitize-payload ~a* resetchannels -@all +get +set");
}

TEST(UserCommandsTest, AnImportReplacesUsersAndReportsIdleRules) {
  const UsersImport import =
      PlanImport(OneStoredUser(), "user app on +set -@search\nuser default off\n").value();
  EXPECT_EQ(import.changes.at(0).version(), 7u);
  EXPECT_EQ(import.changes.at(0).rules(), "on sanitize-payload resetchannels -@all +set -@search");
  EXPECT_EQ(FormatImport(import, /*dry_run=*/false, Output::kText),
            "app: ERaftKDB lacks the commands of these rules: -@search\n"
            "default: the proxies' password-file no longer applies\n"
            "imported 2 users\n");
  metapb::UsersReply users = OneStoredUser();
  users.mutable_users(0)->set_rules(import.changes[0].rules());
  EXPECT_THAT(FormatUsers(users, Output::kText), ::testing::EndsWith("# no effect: -@search\n"));
}

TEST(UserCommandsTest, AnImportDoesNotOpenTheClusterToEveryone) {
  for (const std::string rights : {"~* &* +@all", "~* &* +@all -flushall", "(~* +@all)", "+ping"}) {
    const UsersImport import = PlanImport({}, "user default on nopass " + rights).value();
    EXPECT_TRUE(import.changes.empty()) << rights;
    EXPECT_THAT(import.notes, ::testing::ElementsAre(
                                  ::testing::ContainsRegex("left as it is.*user set default")));
  }
  EXPECT_EQ(PlanImport({}, "user default off nopass ~* +@all").value().changes.size(), 1u);
  EXPECT_FALSE(PlanImport({}, "# nothing\n").ok());
}

TEST(UserCommandsTest, ThePlanOfAnImportRefusesWhatNoClusterCanTake) {
  auto plan = [](size_t users, size_t pattern_bytes) {
    std::string file = "user default on nopass ~* +@all\n";  // it is left out, so it does not count
    for (size_t i = 0; i < users; ++i) {
      file += "user u" + std::to_string(i) + " on ~" + std::string(pattern_bytes, 'k') + "\n";
    }
    return PlanImport({}, file).status().ToString();
  };
  EXPECT_EQ(plan(acl::kMaxUsers, 1), "OK");
  EXPECT_THAT(plan(acl::kMaxUsers + 1, 1), ::testing::HasSubstr("not 1001 with"));
  EXPECT_EQ(plan(31, acl::kMaxUsersBytes / 32), "OK");
  EXPECT_THAT(plan(32, acl::kMaxUsersBytes / 32), ::testing::HasSubstr("512 KiB of rules"));
}

TEST(UserCommandsTest, ARedefinedDefaultKeepsThePasswordFile) {
  metapb::UsersReply users;
  users.set_apply_level(shard::kFinalized.meta);
  const std::string rules = PlanSetUser(users, "default", "-flushall").value().at(0).rules();
  catalog::User& user = *users.add_users();
  user.set_name("default");
  user.set_rules(rules);
  EXPECT_EQ(FormatUsers(users, Output::kText),
            "user default on sanitize-payload ~* &* +@all -flushall"
            "  # the proxies' password-file applies\n");
}

TEST(UserCommandsTest, BeforeTheFinalizationARedefinedDefaultMustSayHowToLogIn) {
  EXPECT_TRUE(absl::IsFailedPrecondition(PlanSetUser({}, "default", "-flushall").status()));
  for (const char* rules : {"off", "nopass", ">secret"}) {
    EXPECT_TRUE(PlanSetUser({}, "default", rules).ok()) << rules;
  }
}

}  // namespace
}  // namespace kdb::ctl
