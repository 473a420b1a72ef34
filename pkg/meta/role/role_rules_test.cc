// testdata/demotion.txt and standby.txt have the steps themselves.
#include "pkg/meta/role/role_rules.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>

#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/catalog_text_test.h"

namespace kdb::meta {
namespace {

using ::testing::HasSubstr;

class RoleRulesTest : public ::testing::Test {
 protected:
  RoleRulesTest() { Do("raise level=8"); }

  // Returns the refusal, and checks that it has changed nothing.
  std::string Log(const metalog::Command& command) {
    const std::string before = state_.SerializeAsString();
    const metalog::Result result = ApplyCommand(command, ++index_, &state_);
    if (result.code() != 0) {
      EXPECT_EQ(state_.SerializeAsString(), before);
    }
    return result.message();
  }
  std::string Do(const std::string& line) { return Log(ParseCommand(line).value()); }
  std::string Proto(const std::string& text) {
    metalog::Command command;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &command));
    return Log(command);
  }
  std::string Join(int gid) {
    std::string refusal = Do(fmt::format("register gid={0} servers=h:{0}/u{0}", gid));
    refusal += Do(fmt::format("birth gid={0} cluster=c1 seed=1,2 servers=h:{0}/u{0}", gid));
    return refusal + Do(fmt::format("joined gid={}", gid));
  }
  std::string Assign() {
    const std::string refusal = Do("plan steps=0>1:0-3");
    return refusal + Do(fmt::format("owned gid=1 assignment={}", index_));
  }
  std::string Reopen() {
    return Do(fmt::format("role reopen {{ demotion: {} }}", catalog().demotion().index()));
  }
  std::string StartBalanceMove() {
    return Proto(
        fmt::format("start_balance_move {{ version: {} step {{ from: 1 to: 2 slots: 0 }} }}",
                    catalog().version()));
  }
  const catalog::Catalog& catalog() const { return state_.catalog(); }

  static constexpr char kAddUser[] = "change_users { changes { name: 'app' rules: 'on' } }";
  static constexpr char kAbandonOne[] = "rescue { abandon { groups { gid: 1 } } }";

  metalog::State state_ = InitialState(MetaBirth());
  uint64_t index_ = 1;
};

TEST_F(RoleRulesTest, ADemotedClusterKeepsItsSlotsGroupsAndUsers) {
  ASSERT_EQ(Join(1) + Join(2), "");
  ASSERT_EQ(Assign(), "");
  ASSERT_EQ(Do("register gid=3 servers=h:3/u3") + Proto("set_balance { on: true }"), "");
  ASSERT_EQ(Do("role demote {}"), "");
  for (const char* line :
       {"plan steps=1>2:0", "plan steps=0>2:9", "assign gid=2 slots=9", "groups gids=1,2",
        "register gid=4 servers=h:4/u4", "birth gid=3 cluster=c1 seed=1,2 servers=h:3/u3"}) {
    EXPECT_THAT(Do(line), HasSubstr("the cluster is demoted")) << line;
  }
  EXPECT_THAT(StartBalanceMove(), HasSubstr("the cluster is demoted"));
  EXPECT_THAT(Proto(kAddUser), HasSubstr("users cannot change"));
  for (const char* line : {"members gid=1 index=20 servers=2@h:9/u9",
                           "cordon gid=0 member=1 ttl=9000", "leader gid=1 member=2 term=3"}) {
    EXPECT_EQ(Do(line), "") << line;
  }
  ASSERT_EQ(Reopen(), "");
  EXPECT_EQ(StartBalanceMove(), "");
  EXPECT_EQ(Proto(kAddUser) + Join(4), "");
}

TEST_F(RoleRulesTest, OneUndoSufficesAfterTheSuccessorWasPromotedByForce) {
  constexpr char kFence[] = "role demote { successor: 'c2' fenced: true }";
  ASSERT_EQ(Do("role demote { successor: 'c2' }"), "");
  const uint64_t index = catalog().demotion().index();
  ASSERT_EQ(Do(kFence), "");
  EXPECT_EQ(catalog().demotion().index(), index);
  ASSERT_EQ(Reopen(), "");
  ASSERT_EQ(Do(kFence), "");
  EXPECT_FALSE(catalog().has_demotion());
}

TEST_F(RoleRulesTest, ADemotedClusterCanBeRescued) {
  ASSERT_EQ(Join(1), "");
  ASSERT_EQ(Assign(), "");
  ASSERT_EQ(Do("role demote {}"), "");
  EXPECT_EQ(Proto(kAbandonOne), "");
  EXPECT_EQ(Join(2), "");
  EXPECT_EQ(Proto("rescue { abandon { groups { gid: 1 to: 2 } } }"), "");
}

TEST_F(RoleRulesTest, OnlyAFenceDemotesDuringARescue) {
  ASSERT_EQ(Join(1), "");
  ASSERT_EQ(Proto(kAbandonOne), "");
  EXPECT_THAT(Do("role demote {}"), HasSubstr("a rescue is under way"));
  EXPECT_EQ(Do("role demote { successor: 'c2' fenced: true }"), "");
  EXPECT_TRUE(catalog().demotion().fenced());
}

TEST_F(RoleRulesTest, ADrilledClusterGivesUpNoDemotion) {
  ASSERT_EQ(Do("role follow { primary: 'c0' }"), "");
  ASSERT_EQ(Do("role promote { promotion: DRILL }"), "");
  ASSERT_EQ(Do("role fix_point { promotion: DRILL time_ms: 5 }"), "");
  EXPECT_THAT(Do("role renounce { primary: 'c0' demotion: 40 }"), HasSubstr("already promoted"));
}

TEST_F(RoleRulesTest, AStandbyTakesOnlyWhatItsReplayerNeeds) {
  ASSERT_EQ(Do("role follow { primary: 'c0' }"), "");
  EXPECT_EQ(Join(1) + Join(2) + Proto("set_balance { on: true pin: 1 }"), "");
  EXPECT_THAT(Proto(kAddUser), HasSubstr("is a standby"));
  EXPECT_THAT(Assign(), HasSubstr("is a standby"));
  EXPECT_THAT(Do("assign gid=1 slots=0"), HasSubstr("is a standby"));
  ASSERT_EQ(Do("role promote { promotion: DRILL }"), "");
  ASSERT_EQ(Do("role fix_point { promotion: DRILL time_ms: 5 }"), "");
  EXPECT_EQ(Proto(kAddUser) + Assign(), "");
  EXPECT_EQ(Do("plan steps=1>1:0-3"), "");  // the replayer repeats its call
  for (const char* line : {"plan steps=1>2:0", "groups gids=1,2", "leave gid=2"}) {
    EXPECT_THAT(Do(line), HasSubstr("is a standby")) << line;
  }
  EXPECT_THAT(StartBalanceMove(), HasSubstr("is a standby"));
  EXPECT_THAT(Proto(kAbandonOne), HasSubstr("is a standby"));
  ASSERT_EQ(Do("role finish {}"), "");
  EXPECT_EQ(StartBalanceMove(), "");
  EXPECT_EQ(Do("role demote { successor: 'c0' }"), "");
}

TEST_F(RoleRulesTest, TheSuccessorOfAnUndoneSwitchoverCanStillFence) {
  ASSERT_EQ(Do("role demote { successor: 'c2' }"), "");
  ASSERT_EQ(Reopen(), "");
  ASSERT_EQ(Do("role demote { successor: 'c2' fenced: true }"), "");
  EXPECT_TRUE(catalog().demotion().fenced());
}

TEST_F(RoleRulesTest, TheNewestVoidedFenceIsAlwaysKept) {
  for (int i = 0; i < 2 * kMaxVoided; ++i) {
    ASSERT_EQ(Do(fmt::format("role demote {{ successor: 's{}' fenced: true }}", i)), "");
    ASSERT_EQ(Reopen(), "");
    ASSERT_EQ(Do(fmt::format("role demote {{ successor: 's{}' fenced: true }}", i)), "");
    ASSERT_FALSE(catalog().has_demotion());
  }
  EXPECT_EQ(catalog().voided_size(), kMaxVoided);
  EXPECT_TRUE(std::ranges::is_sorted(catalog().voided()));
}

TEST(ArchiverStepTest, AnArchiverOnlyFollowsFencesAndNotesFinalPoints) {
  const auto allowed = [](const std::string& step) {
    return CheckArchiverStep(ParseCommand("role " + step).value().role()).ok();
  };
  EXPECT_TRUE(allowed("note_final {}"));
  EXPECT_TRUE(allowed("demote { fenced: true }"));
  for (const char* step : {"", "demote {}", "reopen {}", "follow {}", "promote {}", "fix_point {}",
                           "finish {}", "renounce {}"}) {
    EXPECT_FALSE(allowed(step)) << step;
  }
}

}  // namespace
}  // namespace kdb::meta
