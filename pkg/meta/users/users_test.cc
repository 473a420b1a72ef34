#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/acl/user.h"
#include "pkg/acl/user_totals.h"
#include "pkg/meta/catalog_text_test.h"
#include "pkg/meta/test_cluster_test.h"
#include "pkg/meta/users/user_rules.h"
#include "pkg/rpc/edit_users.h"

namespace kdb::meta {
namespace {

// Empty rules remove the user.
catalog::UserChange ChangeOf(const std::string& name, const std::string& rules, uint64_t version,
                             const std::string& declared_by = "") {
  catalog::UserChange change;
  change.set_name(name);
  change.set_rules(rules);
  change.set_remove(rules.empty());
  change.set_version(version);
  change.set_declared_by(declared_by);
  return change;
}

class UserRulesTest : public ::testing::Test {
 protected:
  UserRulesTest() { state_.mutable_catalog()->set_apply_level(kUsersLevel); }

  // The first one has index 10.
  absl::StatusCode Apply(const rpc::UserChanges& changes) {
    metalog::Command command;
    command.mutable_change_users()->mutable_changes()->Assign(changes.begin(), changes.end());
    return static_cast<absl::StatusCode>(ApplyCommand(command, ++index_, &state_).code());
  }
  const catalog::Catalog& catalog() const { return state_.catalog(); }

  static constexpr absl::StatusCode kOk = absl::StatusCode::kOk;
  metalog::State state_ = InitialState(MetaBirth());
  uint64_t index_ = 9;
};

TEST_F(UserRulesTest, AChangeNeedsTheVersionUnlessItsResultIsThere) {
  EXPECT_EQ(Apply({ChangeOf("a", "on", 0)}), kOk);
  EXPECT_EQ(Apply({ChangeOf("a", "on", 0)}), kOk);
  EXPECT_EQ(Apply({ChangeOf("b", "on", 0), ChangeOf("a", "off", 0)}),
            absl::StatusCode::kAlreadyExists);
  EXPECT_EQ(catalog().version(), 10u);
  EXPECT_EQ(catalog().users_size(), 1);
  EXPECT_EQ(Apply({ChangeOf("a", "off", 10)}), kOk);
  EXPECT_EQ(catalog().users(0).version(), 13u);
  EXPECT_EQ(catalog().users(0).created(), 10u);
  EXPECT_EQ(Apply({ChangeOf("a", "", 13)}), kOk);
  EXPECT_EQ(Apply({ChangeOf("a", "on", 0)}), kOk);
  EXPECT_EQ(catalog().users(0).created(), 15u);
}

TEST_F(UserRulesTest, OnlyTheOperatorChangesADeclaredUser) {
  EXPECT_EQ(Apply({ChangeOf("a", "on", 0)}), kOk);
  EXPECT_EQ(Apply({ChangeOf("a", "on", 10, "KDBUser a")}), kOk);
  EXPECT_EQ(Apply({ChangeOf("a", "off", 11)}), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(Apply({ChangeOf("a", "", 11)}), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(Apply({ChangeOf("a", "", 11, "KDBUser a")}), kOk);
  EXPECT_EQ(catalog().users_size(), 0);
}

TEST_F(UserRulesTest, UsersAreBounded) {
  EXPECT_EQ(Apply({ChangeOf("a", std::string(acl::kMaxUsersBytes, 'x'), 0)}),
            absl::StatusCode::kInvalidArgument);
  rpc::UserChanges all;
  for (size_t i = 0; i < acl::kMaxUsers; ++i) all.push_back(ChangeOf(std::to_string(i), "on", 0));
  EXPECT_EQ(Apply(all), kOk);
  EXPECT_EQ(Apply({ChangeOf("a", "on", 0)}), absl::StatusCode::kInvalidArgument);
}

TEST_F(UserRulesTest, UsersNeedTheirLevel) {
  state_.mutable_catalog()->set_apply_level(kMovesLevel);
  EXPECT_EQ(Apply({ChangeOf("a", "on", 0)}), absl::StatusCode::kFailedPrecondition);
}

absl::StatusOr<metapb::UsersReply> SetRules(TestCluster& cluster, const std::string& rules,
                                            const std::string& name = "app") {
  auto edit = [&](const metapb::UsersReply& now) {
    return rpc::UserChanges{rpc::Replacement(now, name, rules)};
  };
  return rpc::EditUsers(cluster.client(), edit, kPatience);
}

TEST(UserCallsTest, StoresCanonicalRulesAndRefusesBadOnes) {
  TestCluster cluster(1);
  cluster.Bootstrap();
  EXPECT_EQ(SetRules(cluster, ">secret on").value().users(0).rules(),
            "on sanitize-payload #" + acl::HashPassword("secret") + " resetchannels -@all");
  EXPECT_EQ(SetRules(cluster, ">two words").status().message(), "user 'app': rule 2: Syntax error");
  EXPECT_EQ(cluster.Catalog().users_size(), 1);
}

TEST(UserCallsTest, AnEditRunsAgainAfterAConflict) {
  TestCluster cluster(1);
  cluster.Bootstrap();
  int runs = 0;
  auto edit = [&](const metapb::UsersReply& now) {
    if (++runs == 1) SetRules(cluster, "on").IgnoreError();
    return rpc::UserChanges{rpc::Replacement(now, "app", "off")};
  };
  EXPECT_TRUE(rpc::EditUsers(cluster.client(), edit, kPatience).ok());
  EXPECT_EQ(runs, 2);
}

TEST(UserCallsTest, RulesAboutThePreviousReleasesCommandsNeedNoFinalization) {
  TestCluster cluster(1, shard::kFloor.meta);
  cluster.Bootstrap();
  for (const char* rules : {"+@all -lmovem", "(+lmovem|jobs)", "+@all -xnack -json.set -@json"}) {
    EXPECT_EQ(SetRules(cluster, rules).status(), absl::OkStatus());
  }
}

TEST(UserCallsTest, AMarkIsStoredOnlyAfterTheFinalization) {
  const std::string marked = "on sanitize-payload ~* &* +@all password-file";
  TestCluster old(1, shard::kFloor.meta);
  old.Bootstrap();
  EXPECT_TRUE(absl::IsFailedPrecondition(SetRules(old, marked, "default").status()));
  TestCluster cluster(1);
  cluster.Bootstrap();
  const metapb::UsersReply reply = SetRules(cluster, marked, "default").value();
  EXPECT_EQ(reply.users(0).rules(), marked);
  EXPECT_EQ(reply.apply_level(), kApplyLevel);
}

TEST(UserCallsTest, OnlyARevocationThatAServingProxyLacksIsUnconfirmed) {
  TestCluster cluster(1);
  cluster.Bootstrap();
  auto confirmed = [&cluster](const std::string& rules) {
    return rpc::CheckConfirmed(SetRules(cluster, rules).value(), {"app"});
  };
  metapb::ConfirmUsersRequest request;
  request.set_address("late:6379");
  request.set_catalog_version(cluster.Catalog().version());
  int answered = -1;
  auto next =
      [&](const metapb::ConfirmUsersReply& reply) -> std::optional<metapb::ConfirmUsersRequest> {
    if (++answered == 1) {
      EXPECT_EQ(reply.catalog_version(), cluster.Catalog().version());
      EXPECT_EQ(confirmed("on +get"), absl::OkStatus());
      EXPECT_EQ(confirmed("on +get +set"), absl::OkStatus());
      EXPECT_EQ(confirmed("on +get +set"), absl::OkStatus()) << "a repeated grant";
      EXPECT_THAT(confirmed("on +get").ToString(), ::testing::ContainsRegex("stored.*late:6379"));
      EXPECT_EQ(confirmed("on +get +del"), absl::OkStatus());
      EXPECT_FALSE(confirmed("on +get +del").ok()) << "a repeated call, while -set is unconfirmed";
      request.set_catalog_version(cluster.Catalog().version());
    }
    if (answered < 2) return request;
    EXPECT_EQ(confirmed("on +get +del"), absl::OkStatus());
    EXPECT_FALSE(confirmed("off +get").ok());
    return std::nullopt;
  };
  EXPECT_EQ(cluster.client().ConfirmUsers(next, kPatience), absl::OkStatus());
  Eventually("the stopped proxy is forgotten", [&] { return confirmed("off +get").ok(); });
}

}  // namespace
}  // namespace kdb::meta
