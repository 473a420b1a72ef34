#include "pkg/acl/revocation.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "pkg/acl/default_user.h"
#include "pkg/base/random.h"

namespace kdb::acl {
namespace {

bool RulesRevoke(const User& before, std::string_view rules) {
  User after = before;
  EXPECT_EQ(after.Apply(SplitRules(rules)), absl::OkStatus());
  return Revokes(before, after);
}

TEST(RevocationTest, TellsGrantsFromRevocations) {
  const User user = *User::Parse("on >a ~app:1* &news db=0,1 +@read +select|1 (~tmp +set)");
  for (const char* grant : {"", "+set", "+select", "~more", "&more", ">b", "nopass", "db=0,1,2",
                            "(+del ~x)", "-flushall", "resetkeys ~app:*", "allkeys"}) {
    EXPECT_FALSE(RulesRevoke(user, grant)) << grant;
  }
  for (const char* revocation : {"off", "<a", "resetpass >b", "-get", "-select", "resetchannels",
                                 "resetkeys %R~app:1*", "db=0", "clearselectors", "reset"}) {
    EXPECT_TRUE(RulesRevoke(user, revocation)) << revocation;
  }
  EXPECT_FALSE(RulesRevoke(User(), "on >a ~* +get"));
  EXPECT_TRUE(RulesRevoke(*User::Parse("on nopass"), ">a"));
  EXPECT_TRUE(RulesRevoke(BuiltInDefault(), ">a"));
  EXPECT_FALSE(RulesRevoke(BuiltInDefault(), "+get"));
}

TEST(RevocationTest, AGrantKeepsEveryCommandAndLogin) {
  const std::vector<std::string_view> rules = SplitRules(
      "on off nopass resetpass >a >b +get -get +@all -@all +@read -@write +select|1 -select "
      "+client|id -client ~a* ~ab* %R~b* %W~a? allkeys resetkeys &a* &ab resetchannels db=0 db=1 "
      "alldbs (+set) (+@all) clearselectors");
  const std::vector<std::vector<std::string_view>> calls = {
      {"get", "ab"},   {"get", "b"},        {"set", "ab", "1"},   {"set", "ac", "1"}, {"ping"},
      {"select", "1"}, {"subscribe", "ab"}, {"psubscribe", "a*"}, {"client", "id"}};
  Random random(1);
  User before;
  int grants = 0;
  for (int step = 0; step < 2000; ++step) {
    User after = before;
    if (!after.Apply({&rules[random.Uniform(rules.size())], 1}).ok()) continue;
    if (!Revokes(before, after)) {
      ++grants;
      SCOPED_TRACE(before.Text() + " -> " + after.Text());
      for (const auto& args : calls) {
        const redis::Command* command = nullptr;
        ASSERT_EQ(redis::Resolve(args, &command), absl::OkStatus());
        ASSERT_TRUE(before.Check(*command, args) || !after.Check(*command, args)) << args[0];
      }
      for (const char* password : {"a", "b", "c"}) {
        ASSERT_LE(before.Accepts(HashPassword(password)), after.Accepts(HashPassword(password)));
      }
    }
    before = after;
  }
  EXPECT_GT(grants, 500);
}

}  // namespace
}  // namespace kdb::acl
