#include "pkg/ctl/user_commands.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/acl/user.h"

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

TEST(UserCommandsTest, RedefiningDefaultMustSayHowToLogIn) {
  EXPECT_TRUE(absl::IsInvalidArgument(PlanSetUser({}, "default", "-flushall").status()));
  for (const char* rules : {"off", "nopass", ">secret"}) {
    EXPECT_TRUE(PlanSetUser({}, "default", rules).ok()) << rules;
  }
}

}  // namespace
}  // namespace kdb::ctl
