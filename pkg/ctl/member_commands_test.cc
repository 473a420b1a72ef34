#include "pkg/ctl/member_commands.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace kdb::ctl {
namespace {

memberpb::MemberView* Add(memberpb::ListMembersReply* group, uint64_t match) {
  memberpb::MemberView* view = group->add_members();
  view->mutable_member()->set_id(static_cast<uint64_t>(group->members_size()));
  view->mutable_member()->set_address("10.0.0." + std::to_string(group->members_size()) + ":8088");
  view->set_match(match);
  view->set_active(true);
  return view;
}

memberpb::ListMembersReply Sample() {
  memberpb::ListMembersReply group;
  group.set_cluster_id("c1");
  group.set_gid(7);
  group.set_leader(2);
  group.set_term(5);
  group.set_last_index(1000);
  group.set_highest_id(5);
  Add(&group, 1000)->set_cordoned(true);
  Add(&group, 1000)->set_disk_full(true);
  Add(&group, 400)->set_active(false);
  Add(&group, 0)->set_suspect(true);
  memberpb::MemberView* learner = Add(&group, 12);
  learner->mutable_member()->set_role(catalog::Member::LEARNER);
  learner->mutable_member()->set_replaces(4);
  learner->set_waits_for("it is catching up: has 12 of 1000 entries");
  return group;
}

TEST(MemberCommandsTest, ListsMembersAsText) {
  EXPECT_EQ(FormatMembers(Sample(), Output::kText),
            R"(group 7 of cluster c1, term 5
  ID  ADDRESS                 ROLE                ENTRIES  STATE
  1   10.0.0.1:8088           voter                  1000  healthy, cordoned
  2   10.0.0.2:8088           voter                  1000  leader, disk full
  3   10.0.0.3:8088           voter                   400  no recent contact
  4   10.0.0.4:8088           voter                     0  lost entries it had acknowledged: replace it
  5   10.0.0.5:8088           learner for 4            12  it is catching up: has 12 of 1000 entries
)");
}

TEST(MemberCommandsTest, ListsMembersAsJson) {
  nlohmann::json json = nlohmann::json::parse(FormatMembers(Sample(), Output::kJson));
  EXPECT_EQ(json["group"], 7);
  EXPECT_EQ(json["highest_id"], 5);
  EXPECT_EQ(json["members"][0]["cordoned"], true);
  EXPECT_EQ(json["members"][1]["disk_full"], true);
  EXPECT_EQ(json["members"][1]["leader"], true);
  EXPECT_EQ(json["members"][3]["suspect"], true);
  EXPECT_EQ(json["members"][4]["role"], "learner");
  EXPECT_EQ(json["members"][4]["replaces"], 4);
}

TEST(MemberCommandsTest, AMemberThatTheAnswerDoesNotKnowIsNotTakenForRemoved) {
  memberpb::ListMembersReply group = Sample();
  std::string waits_for;
  EXPECT_TRUE(*HasCome(group, 1, 0, &waits_for));
  EXPECT_FALSE(*HasCome(group, 5, 4, &waits_for));
  EXPECT_EQ(waits_for, "it is catching up: has 12 of 1000 entries");
  EXPECT_FALSE(*HasCome(group, 6, 0, &waits_for));
  EXPECT_EQ(waits_for, "the server that answered does not know the member yet");
  group.set_highest_id(6);
  EXPECT_TRUE(absl::IsFailedPrecondition(HasCome(group, 6, 0, &waits_for).status()));
}

// In the joint configuration both vote: who switched the old one off would weaken the group.
TEST(MemberCommandsTest, AMemberHasComeWhenTheOneItReplacesIsGone) {
  memberpb::ListMembersReply group = Sample();
  group.mutable_members(4)->mutable_member()->set_role(catalog::Member::VOTER);
  std::string waits_for;
  EXPECT_FALSE(*HasCome(group, 5, 4, &waits_for));
  EXPECT_EQ(waits_for, "member 4, which it replaces, is still in the group");
  group.mutable_members()->DeleteSubrange(3, 1);
  EXPECT_TRUE(*HasCome(group, 5, 4, &waits_for));
}

TEST(MemberCommandsTest, ASickMemberIsNotCalledHealthy) {
  memberpb::ListMembersReply group = Sample();
  for (const int i : {0, 1}) {
    group.mutable_members(i)->set_sickness("stuck");
    group.mutable_members(i)->set_sickness_reason("why");
  }
  const std::string text = FormatMembers(group, Output::kText);
  EXPECT_NE(text.find("1000  stuck: why, cordoned\n"), text.npos) << text;
  EXPECT_NE(text.find("1000  leader, stuck: why, disk full\n"), text.npos) << text;
}

}  // namespace
}  // namespace kdb::ctl
