// Group 1 owns slots 0 to 3, group 2 owns 4 to 7, and groups 3 and 4 are empty.
#include "pkg/meta/rescue/rescue_rules.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include "pkg/meta/apply_levels.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/catalog_text_test.h"
#include "pkg/meta/slot_owners.h"

namespace kdb::meta {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RescueRulesTest : public ::testing::Test {
 protected:
  RescueRulesTest() {
    Do("raise level=4");
    for (int gid = 1; gid <= 4; ++gid) {
      Do(fmt::format("register gid={0} servers=h:{0}/u{0}", gid));
      Do(fmt::format("birth gid={0} cluster=c1 seed=1,2 servers=h:{0}/u{0}", gid));
      Do(fmt::format("joined gid={}", gid));
    }
    Do("plan steps=0>1:0-3;0>2:4-7");
    const uint64_t plan = index_;
    for (const int gid : {1, 2}) Do(fmt::format("owned gid={} assignment={}", gid, plan));
  }

  // Returns the refusal, and checks that it has changed nothing.
  std::string Log(const metalog::Command& command) {
    const std::string before = state_.SerializeAsString();
    const metalog::Result result = ApplyCommand(command, ++index_, &state_);
    if (result.code() != 0) {
      EXPECT_EQ(state_.SerializeAsString(), before);
    }
    EXPECT_TRUE(shard::SlotTable::Build(catalog()).ok());
    return result.message();
  }
  std::string Do(const std::string& line) { return Log(ParseCommand(line).value()); }
  std::string Step(const std::string& text) {
    metalog::Command command;
    command.mutable_rescue()->set_abandoned_at(catalog().rescue().abandoned_at());
    EXPECT_TRUE(google::protobuf::TextFormat::MergeFromString(text, command.mutable_rescue()));
    return Log(command);
  }
  void AbandonTwo() { ASSERT_EQ(Step("abandon { groups { gid: 2 to: 3 } }"), ""); }
  void PlanTwo(int64_t time_ms = 50) {
    ASSERT_EQ(Step(fmt::format(
                  "plan {{ parts {{ from: 2 to: 3 slots: [4, 5, 6, 7] time_ms: {} }} }}", time_ms)),
              "");
  }
  void OwnAll() {
    ASSERT_EQ(Step(fmt::format("owned {{ gid: 3 epoch: {} slots: [4, 5, 6, 7] }}",
                               catalog().rescue().move())),
              "");
  }
  const catalog::Catalog& catalog() const { return state_.catalog(); }

  metalog::State state_ = InitialState(MetaBirth());
  uint64_t index_ = 1;
};

TEST_F(RescueRulesTest, TheNewGroupTakesTheLostOnesSlotsAndItsPlace) {
  Do("groups gids=1,2,4");
  Do("groups gids=1,2,3,4");
  AbandonTwo();
  EXPECT_EQ(FindGroup(state_, 2)->state(), catalog::Group::ABANDONED);
  EXPECT_FALSE(catalog().plan_due());
  EXPECT_EQ(Step("finish {}"), "4 slots are not rescued yet");
  PlanTwo();
  OwnAll();
  EXPECT_EQ(Step("finish { ended_ms: 9 }"), "");
  EXPECT_EQ(OwnersOf(catalog())[4].gid, 3);
  EXPECT_FALSE(catalog().has_rescue());
  EXPECT_EQ(catalog().rescues(0).parts(0).slots_size(), 4);
  EXPECT_THAT(catalog().retired(), ElementsAre(2));
  EXPECT_THAT(catalog().abandoned(), ElementsAre(2));
  EXPECT_THAT(catalog().wanted(), ElementsAre(1, 3, 4));
  EXPECT_EQ(Step("abandon { groups { gid: 2 to: 4 } }"), "the rescue has ended");
}

TEST_F(RescueRulesTest, ATargetIsEmptyAndStaysTheSame) {
  EXPECT_THAT(Step("abandon { groups { gid: 2 to: 1 } }"), HasSubstr("needs an empty group"));
  EXPECT_THAT(Step("abandon { groups { gid: 2 to: 2 } }"), HasSubstr("is lost"));
  EXPECT_THAT(Step("abandon { groups { gid: 9 to: 3 } }"), HasSubstr("no group 9"));
  AbandonTwo();
  const uint64_t version = catalog().version();
  AbandonTwo();
  EXPECT_EQ(catalog().version(), version);
  EXPECT_THAT(Step("abandon { groups { gid: 2 to: 4 } }"), HasSubstr("already go to group 3"));
}

TEST_F(RescueRulesTest, OtherChangesWaitAndNoCancelReachesTheFill) {
  AbandonTwo();
  PlanTwo();
  for (const char* line : {"plan steps=1>4:0", "groups gids=1,3", "leave gid=4", "leave gid=2"}) {
    EXPECT_THAT(Do(line), HasSubstr("kdbctl rescue 2")) << line;
  }
  EXPECT_THAT(Do("leader gid=2 member=1 term=9"), HasSubstr("abandoned"));
  Do("cancel index=0");
  EXPECT_EQ(catalog().rescue().left_size(), 4);
  EXPECT_EQ(Do("register gid=5 servers=h:2/new"), "");
}

TEST_F(RescueRulesTest, MovesOfTheLostGroupAreCancelledAndGiveUpTheirSlots) {
  Do("plan steps=1>2:0-1;2>1:4-5");
  const uint64_t move = index_;
  AbandonTwo();
  for (const catalog::Move& each : catalog().moves()) EXPECT_TRUE(each.cancelled());
  EXPECT_THAT(Step("owned { gid: 1 epoch: 9999 slots: 4 }"), HasSubstr("no move has had"));
  EXPECT_EQ(Step(fmt::format("owned {{ gid: 1 epoch: {} slots: [2, 4] }}", move)), "");
  EXPECT_EQ(OwnersOf(catalog())[4].gid, 1);
  EXPECT_EQ(OwnersOf(catalog())[2].epoch, kFirstEpoch);
  EXPECT_EQ(catalog().rescue().parts(0).source(), catalog::RescuedSlots::KEPT);
  EXPECT_THAT(Step("plan { parts { to: 3 slots: [4, 5] } }"), HasSubstr("an owner again"));
  EXPECT_EQ(Step("plan { parts { to: 3 slots: [0, 5, 6, 7] } }"), "");
  ASSERT_EQ(catalog().moves_size(), 1);
  EXPECT_THAT(catalog().moves(0).slots(), ElementsAre(1));
}

TEST_F(RescueRulesTest, ALaterPlanNeverPromisesMoreThanAnEarlierOne) {
  AbandonTwo();
  PlanTwo(50);
  const uint64_t first = catalog().rescue().move();
  PlanTwo(70);
  EXPECT_GT(catalog().rescue().move(), first);
  ASSERT_EQ(catalog().rescue().parts_size(), 1);
  EXPECT_EQ(catalog().rescue().parts(0).time_ms(), 50);
}

TEST_F(RescueRulesTest, TheFirstChoiceStands) {
  AbandonTwo();
  Step("choose { gid: 2 copy { index: 5 } }");
  Step("choose { gid: 2 copy { index: 6 } }");
  EXPECT_EQ(catalog().rescue().groups(0).copy().index(), 5);
  Step("choose { gid: 2 copy { index: 4 } again: true }");
  EXPECT_EQ(catalog().rescue().groups(0).copy().index(), 4);
}

TEST_F(RescueRulesTest, ALostTargetPassesItsSlotsOnAndOutdatesOtherRuns) {
  AbandonTwo();
  PlanTwo();
  const uint64_t seen = catalog().rescue().abandoned_at();
  EXPECT_EQ(Step("abandon { groups { gid: 3 to: 4 } }"), "");
  EXPECT_EQ(catalog().rescue().groups(0).to(), 4);
  EXPECT_EQ(catalog().rescue().parts(0).to(), 4);
  EXPECT_THAT(Step(fmt::format("abandoned_at: {} finish {{}}", seen)), HasSubstr("another group"));
}

TEST_F(RescueRulesTest, ARecoveredCatalogMayMarkGroupsAsLost) {
  Do("plan steps=2>1:4");
  metalog::Command command;
  *command.mutable_recover()->mutable_catalog() = catalog();
  EXPECT_EQ(LevelOf(command), kRecoveryLevel);
  command.mutable_recover()->mutable_catalog()->mutable_groups(1)->set_state(
      catalog::Group::ABANDONED);
  command.mutable_recover()->set_index_base(1000);
  EXPECT_EQ(LevelOf(command), kRescueLevel);
  catalog::BirthCertificate birth = MetaBirth();
  birth.mutable_members(0)->set_id(4);
  state_ = InitialState(birth);
  Do("raise level=4");
  ASSERT_EQ(Log(command), "");
  EXPECT_THAT(catalog().abandoned(), ElementsAre(2));
  EXPECT_EQ(catalog().rescue().abandoned_at(), 1000);
  EXPECT_TRUE(catalog().moves(0).cancelled());
  AbandonTwo();
  EXPECT_EQ(catalog().rescue().groups(0).to(), 3);
}

}  // namespace
}  // namespace kdb::meta
