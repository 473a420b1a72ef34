#include "pkg/member/member_plan.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "pkg/member/catch_up.h"

namespace kdb::member {
namespace {

using raft::NodeId;

// Voters 1 (the leader), 2 and 3; ids up to 5 were used.
class MemberPlanTest : public ::testing::Test {
 protected:
  MemberPlanTest() {
    catalog::BirthCertificate birth;
    for (NodeId id : {1, 2, 3}) {
      catalog::Member& member = *birth.add_members();
      member.set_id(id);
      member.set_uuid(fmt::format("u{}", id));
      member.set_address(fmt::format("h{}:1", id));
    }
    now_ = {
        .cluster_id = "c1", .gid = 7, .membership = raftnode::BirthMembership(birth), .status = {}};
    now_.membership.highest_id = 5;
    now_.status.id = 1;
    for (NodeId id : {1, 2, 3}) Progress(id, true);
  }
  void Progress(NodeId id, bool active) {
    raft::ProgressStatus p;
    p.id = id;
    p.recent_active = active;
    now_.status.progress.push_back(p);
  }
  raft::ProgressStatus& Of(NodeId id) { return now_.status.progress[id - 1]; }
  void Kill(NodeId id) { Of(id).recent_active = false; }
  void AddLearner(NodeId id, NodeId replaces = 0) {
    catalog::Member& member = now_.membership.members[id];
    member.set_id(id);
    member.set_uuid(fmt::format("u{}", id));
    member.set_address(fmt::format("h{}:1", id));
    member.set_replaces(replaces);
    now_.membership.conf.learners = {id};
    now_.membership.highest_id = id;
    Progress(id, true);
  }
  static Newcomer Empty(const std::string& uuid) { return {.uuid = uuid, .program = "kdb-kv"}; }
  static absl::StatusOr<Newcomer> Silent() { return absl::UnavailableError("refused"); }

  // What is logged, as text; "is so"; or the refusal.
  static std::string Text(const absl::StatusOr<Plan>& plan) {
    if (!plan.ok()) return plan.status().ToString();
    if (!plan->change.has_value()) return fmt::format("{} is so", plan->id);
    static constexpr const char* kKinds[] = {"add voter", "remove", "add learner", "update"};
    std::string text;
    for (const auto& step : plan->change->steps) {
      if (!text.empty()) text += ", ";
      text += fmt::format("{} {}", kKinds[static_cast<int>(step.kind)], step.node);
    }
    catalog::Member member;
    if (plan->change->context.empty() || !member.ParseFromString(plan->change->context))
      return text;
    text += fmt::format(" {}@{}", member.uuid(), member.address());
    return member.replaces() == 0 ? text : text + fmt::format(" for {}", member.replaces());
  }
  std::string Add(const std::string& address, const absl::StatusOr<Newcomer>& heard) const {
    return Text(PlanAdd(now_, address, heard));
  }
  std::string Replace(NodeId id, const std::string& address,
                      const absl::StatusOr<Newcomer>& heard) const {
    return Text(PlanReplace(now_, id, address, heard));
  }
  std::string Remove(NodeId id) const { return Text(PlanRemove(now_, id)); }
  std::string Update(NodeId id, const std::string& address,
                     const absl::StatusOr<Newcomer>& heard) const {
    return Text(PlanUpdate(now_, id, address, heard));
  }
  std::string Promote(NodeId id) const { return Text(PlanPromotion(now_, id)); }

  Situation now_;
};

TEST_F(MemberPlanTest, ANewMemberHasAnIdThatWasNeverUsed) {
  EXPECT_EQ(Add("h9:1", Empty("u9")), "add learner 6 u9@h9:1");
  EXPECT_EQ(Replace(2, "h9:1", Empty("u9")), "add learner 6 u9@h9:1 for 2");
  EXPECT_EQ(Replace(2, "h2:1", Empty("u9")), "add learner 6 u9@h2:1 for 2");
}

TEST_F(MemberPlanTest, WhatIsSoAlreadyIsNotLogged) {
  EXPECT_EQ(Add("h2:1", Empty("u2")), "2 is so");
  EXPECT_EQ(Remove(4), "4 is so");
  EXPECT_EQ(Update(2, "h2:1", Silent()), "2 is so");
  AddLearner(6, 2);
  EXPECT_EQ(Replace(2, "h6:1", Empty("u6")), "6 is so");
  now_.membership.conf.voters = {1, 3, 6};
  now_.membership.conf.learners = {};
  now_.membership.members.erase(2);
  EXPECT_EQ(Replace(2, "h6:1", Empty("u6")), "6 is so");
  EXPECT_EQ(Replace(2, "h3:1", Empty("u3")),
            "NOT_FOUND: group 7 has no member 2 any more: its members are 1,3,6");
}

TEST_F(MemberPlanTest, RefusesUnknownMembers) {
  EXPECT_EQ(Replace(9, "h9:1", Empty("u9")),
            "NOT_FOUND: group 7 has no member 9: its members are 1,2,3");
  EXPECT_EQ(Replace(4, "h9:1", Empty("u9")),
            "NOT_FOUND: group 7 has no member 4 any more: its members are 1,2,3");
  EXPECT_EQ(Remove(9), "NOT_FOUND: group 7 has no member 9: its members are 1,2,3");
  EXPECT_EQ(Remove(0), "NOT_FOUND: group 7 has no member 0: its members are 1,2,3");
  EXPECT_EQ(Update(9, "h9:1", Empty("u9")),
            "NOT_FOUND: group 7 has no member 9: its members are 1,2,3");
}

TEST_F(MemberPlanTest, RefusesTheAddressOfAnotherMember) {
  EXPECT_EQ(
      Add("h2:1", Empty("u9")),
      "FAILED_PRECONDITION: h2:1 is the address of member 2 of group 7, whose directory is u2: a "
      "new or emptied directory there counts as a new member, so replace member 2 with it");
  EXPECT_EQ(Replace(3, "h2:1", Empty("u9")),
            "FAILED_PRECONDITION: h2:1 is the address of member 2 of group 7: use another address, "
            "or replace that member");
  EXPECT_EQ(Update(3, "h2:1", Empty("u2")),
            "FAILED_PRECONDITION: h2:1 is the address of member 2 of group 7: use another address, "
            "or replace that member");
}

TEST_F(MemberPlanTest, RefusesWhatMeansAnotherMemberThanTheCaller) {
  AddLearner(6, 2);
  EXPECT_EQ(Add("h6:1", Empty("u6")),
            "FAILED_PRECONDITION: the server at h6:1 is already replacing member 2 of group 7: use "
            "another server to add a member");
  EXPECT_EQ(Replace(2, "h9:1", Empty("u6")),
            "FAILED_PRECONDITION: the server at h9:1 is member 6 of group 7, which is registered "
            "at h6:1: update that member's address");
  // Wiped again before it voted: it never will.
  EXPECT_EQ(Add("h6:1", Empty("u9")),
            "FAILED_PRECONDITION: h6:1 is the address of member 6 of group 7, which is being added "
            "with directory u6: remove member 6, then retry the call");
}

TEST_F(MemberPlanTest, RefusesALoopbackAddressBesideOtherHosts) {
  const std::string why =
      "FAILED_PRECONDITION: localhost:1 is a loopback address, but member 2 of group 7 is at h2:1: "
      "use an address that other hosts can reach";
  // The leader reaches itself there.
  EXPECT_EQ(Add("localhost:1", Empty("u1")), why);
  EXPECT_EQ(Update(1, "localhost:1", Empty("u1")), why);
  EXPECT_EQ(Replace(1, "localhost:1", Empty("u9")), why);
  for (auto& [id, member] : now_.membership.members)
    member.set_address(fmt::format("[::1]:{}", id));
  EXPECT_EQ(Add("localhost:9", Empty("u9")), "add learner 6 u9@localhost:9");
  EXPECT_EQ(Add("h9:1", Empty("u9")),
            "FAILED_PRECONDITION: member 1 of group 7 is at [::1]:1, which only its own host can "
            "reach: update that member's address first");
  EXPECT_EQ(Update(1, "h1:1", Empty("u1")), "update 1 u1@h1:1");
}

TEST_F(MemberPlanTest, ARepeatedCallWaitsForANewServerThatIsSilent) {
  AddLearner(6, 2);
  const std::string why =
      "FAILED_PRECONDITION: member 6 of group 7 at h6:1 does not answer: start its server, then "
      "retry the call";
  EXPECT_EQ(Add("h6:1", Silent()), why);
  EXPECT_EQ(Replace(2, "h6:1", Silent()), why);
  now_.membership.conf.voters = {1, 3, 6};
  now_.membership.conf.learners = {};
  now_.membership.members.erase(2);
  EXPECT_EQ(Replace(2, "h6:1", Silent()), why);
}

TEST_F(MemberPlanTest, SwappedAddressesAreCorrectedOneByOne) {
  EXPECT_EQ(Update(2, "h3:1", Empty("u2")), "update 2 u2@h3:1");
  now_.membership.members[2].set_address("h3:1");
  // Both are known there for a while; who answers tells them apart.
  EXPECT_EQ(Add("h3:1", Empty("u2")), "2 is so");
  EXPECT_EQ(Add("h3:1", Empty("u3")), "3 is so");
  EXPECT_EQ(Replace(3, "h3:1", Empty("u9")), "add learner 6 u9@h3:1 for 3");
  EXPECT_EQ(Update(3, "h2:1", Empty("u3")), "update 3 u3@h2:1");
}

TEST_F(MemberPlanTest, RefusesADirectoryThatIsAMember) {
  EXPECT_EQ(Add("h9:1", Empty("u2")),
            "FAILED_PRECONDITION: the server at h9:1 is member 2 of group 7, which is registered "
            "at h2:1: update that member's address");
  EXPECT_EQ(Replace(3, "h9:1", Empty("u2")),
            "FAILED_PRECONDITION: the server at h9:1 is member 2 of group 7: use one that is in no "
            "group");
  EXPECT_EQ(Replace(2, "h2:1", Empty("u2")),
            "FAILED_PRECONDITION: the server at h2:1 is member 2 of group 7 itself: to replace it "
            "in place, start it on an empty directory");
}

TEST_F(MemberPlanTest, RefusesAServerThatWasOrIsAMemberElsewhere) {
  Newcomer removed = Empty("u4");
  removed.cluster_id = "c1";
  removed.gid = 7;
  removed.member_id = 4;
  EXPECT_EQ(Add("h4:1", removed),
            "FAILED_PRECONDITION: the directory at h4:1 belonged to member 4 of this group, which "
            "was removed: ids are never reused; start the server on an empty directory");
  Newcomer other = removed;
  other.gid = 8;
  EXPECT_EQ(Add("h4:1", other),
            "FAILED_PRECONDITION: the server at h4:1 is member 4 of group 8 of cluster c1: use one "
            "that is in no group. To bring back a wiped server, run kdbctl member replace; a "
            "removed one needs an empty directory");
  other.cluster_id = "c2";
  EXPECT_EQ(Replace(2, "h4:1", other),
            "FAILED_PRECONDITION: the server at h4:1 is member 4 of group 8 of cluster c2: use one "
            "that is in no group. To bring back a wiped server, run kdbctl member replace; a "
            "removed one needs an empty directory");
}

TEST_F(MemberPlanTest, RefusesAServerOfAnotherKindOrCluster) {
  Newcomer meta = Empty("u9");
  meta.program = "kdb-meta";
  EXPECT_EQ(Add("h9:1", meta),
            "FAILED_PRECONDITION: the server at h9:1 is a kdb-meta: use a kdb-kv, which group 7 "
            "requires");
  Newcomer elsewhere = Empty("u9");
  elsewhere.follows = "c2";
  EXPECT_EQ(Add("h9:1", elsewhere),
            "FAILED_PRECONDITION: the server at h9:1 follows cluster c2, not c1: correct its meta "
            "servers");
}

TEST_F(MemberPlanTest, RefusesASilentServer) {
  const std::string why =
      "FAILED_PRECONDITION: the server at h9:1 does not answer: start it first; nothing was "
      "changed "
      "(refused)";
  EXPECT_EQ(Add("h9:1", Silent()), why);
  EXPECT_EQ(Replace(2, "h9:1", Silent()), why);
  EXPECT_EQ(Update(2, "h9:1", Silent()), why);
}

TEST_F(MemberPlanTest, RefusesASecondChange) {
  AddLearner(6);
  const std::string why =
      "FAILED_PRECONDITION: member 6 of group 7 is being added: wait until it is a voter, or "
      "remove it, before the next change";
  EXPECT_EQ(Add("h9:1", Empty("u9")), why);
  EXPECT_EQ(Replace(2, "h9:1", Empty("u9")), why);
  EXPECT_EQ(Remove(2), why);
  EXPECT_EQ(Remove(6), "remove 6");
  EXPECT_EQ(Update(6, "h9:1", Empty("u6")), "update 6 u6@h9:1");
  now_.membership.conf.learners = {};
  now_.membership.conf.voters_outgoing = {1, 2, 3};
  EXPECT_EQ(Remove(2),
            "FAILED_PRECONDITION: a membership change of group 7 is in progress: retry the call "
            "when it is done");
}

TEST_F(MemberPlanTest, RefusesToRemoveTheLastVoter) {
  now_.membership.conf.voters = {1};
  EXPECT_EQ(Remove(1),
            "FAILED_PRECONDITION: member 1 is the last voter of group 7; without it the group and "
            "its data would be lost: add another member first");
}

TEST_F(MemberPlanTest, RefusesWhatLeavesNoLiveMajority) {
  EXPECT_EQ(Remove(2), "remove 2");
  Kill(3);
  EXPECT_EQ(Remove(2),
            "FAILED_PRECONDITION: the voters of group 7 would be 1,3, but only 1 of these 2 are "
            "healthy, which is not a majority: replace or restart member 3 first");
  EXPECT_EQ(Remove(3), "remove 3");
}

TEST_F(MemberPlanTest, RefusesToLeaveOnlyVotersThatMayHaveNoState) {
  Of(2).cordoned = Of(3).cordoned = true;
  EXPECT_EQ(
      Remove(1),
      "FAILED_PRECONDITION: all other voters of group 7 are cordoned or quarantined: uncordon "
      "or replace one before you remove member 1");
  EXPECT_EQ(Remove(2), "remove 2");
}

TEST_F(MemberPlanTest, AMemberThatLostDataDoesNotCount) {
  Of(3).suspect = true;
  EXPECT_EQ(Remove(2),
            "FAILED_PRECONDITION: the voters of group 7 would be 1,3, but only 1 of these 2 are "
            "healthy, which is not a majority: replace or restart member 3 first");
}

TEST_F(MemberPlanTest, AMemberThatMakesNoProgressDoesNotCount) {
  Of(3).stuck = true;
  EXPECT_EQ(Remove(2),
            "FAILED_PRECONDITION: the voters of group 7 would be 1,3, but only 1 of these 2 are "
            "healthy, which is not a majority: replace or restart member 3 first");
  EXPECT_EQ(Remove(3), "remove 3");
}

TEST_F(MemberPlanTest, ASlowMemberCountsButAStuckOneDoesNot) {
  Of(3).vitals.sickness = raft::Sickness::kSlow;
  EXPECT_EQ(Remove(2), "remove 2");
  Of(3).vitals.sickness = raft::Sickness::kStuck;
  EXPECT_TRUE(Remove(2).ends_with("replace or restart member 3 first"));
}

// Every commit would need member 3.
TEST_F(MemberPlanTest, RefusesARemovalThatLeavesWritesToOneThatDoesNotKeepUp) {
  now_.status.last_index = 10'000;
  for (NodeId id : {1, 2, 3}) Of(id).match = 10'000 - CatchUp::kMaxLag;
  EXPECT_EQ(Remove(2), "remove 2");
  const raft::ProgressStatus well = Of(3);
  raft::ProgressStatus lags = well, fetches = well, full = well;
  --lags.match;
  fetches.state = raft::ProgressState::kSnapshot;
  full.disk_full = true;
  for (const raft::ProgressStatus& ill : {lags, fetches, full}) {
    Of(3) = ill;
    EXPECT_EQ(Remove(2),
              "FAILED_PRECONDITION: the voters of group 7 would be 1,3, but only 1 of these 2 keep "
              "up and have room on their disks, which is not a majority: wait for, make room on, "
              "or replace member 3 first");
    EXPECT_EQ(Remove(3), "remove 3");
  }
}

TEST_F(MemberPlanTest, WhoDoesNotKeepUpMayGoAlsoWhenFewDo) {
  for (NodeId id : {1, 2, 3}) Of(id).disk_full = true;
  EXPECT_EQ(Remove(3), "remove 3");
  AddLearner(6);
  EXPECT_EQ(Remove(6), "remove 6");
}

TEST_F(MemberPlanTest, RefusesToReplaceOneThatIsWellWhileAnotherIsNot) {
  Kill(3);
  EXPECT_EQ(Replace(2, "h9:1", Empty("u9")),
            "FAILED_PRECONDITION: member 2 of group 7 is healthy, but member 3 is not: replace or "
            "restart the unhealthy one first");
  EXPECT_EQ(Replace(3, "h9:1", Empty("u9")), "add learner 6 u9@h9:1 for 3");
}

TEST_F(MemberPlanTest, TheSameHoldsForMeta) {
  now_.gid = 0;
  Newcomer removed = Empty("u4");
  removed.cluster_id = "c1";
  removed.gid = 0;
  removed.member_id = 4;
  removed.program = "kdb-meta";
  EXPECT_EQ(Add("h4:1", removed),
            "FAILED_PRECONDITION: the directory at h4:1 belonged to member 4 of this group, which "
            "was removed: ids are never reused; start the server on an empty directory");
  Kill(3);
  Newcomer meta = Empty("u9");
  meta.program = "kdb-meta";
  EXPECT_EQ(Replace(2, "h9:1", meta),
            "FAILED_PRECONDITION: member 2 of the meta group is healthy, but member 3 is not: "
            "replace or restart the unhealthy one first");
}

TEST_F(MemberPlanTest, RefusesAnAddressWhereAnotherDirectoryAnswers) {
  EXPECT_EQ(Update(2, "h9:1", Empty("u9")),
            "FAILED_PRECONDITION: the server at h9:1 has directory u9, but member 2 of group 7 has "
            "u2: a new or emptied directory counts as a new member, so replace member 2 with it");
}

TEST_F(MemberPlanTest, RefusesTooManyMembers) {
  for (NodeId id = 6; now_.membership.members.size() < kMaxMembers; ++id) {
    AddLearner(id);
    now_.membership.conf.learners = {};
  }
  EXPECT_EQ(
      Add("new:1", Empty("new")),
      "FAILED_PRECONDITION: group 7 has 15 members, which is the maximum: remove or replace one");
}

TEST_F(MemberPlanTest, ALearnerIsPromoted) {
  AddLearner(6);
  EXPECT_EQ(Promote(6), "add voter 6");
  now_.membership.members[6].set_replaces(2);
  EXPECT_EQ(Promote(6), "add voter 6, remove 2");
  now_.membership.members[6].set_replaces(4);  // removed meanwhile
  EXPECT_EQ(Promote(6), "add voter 6");
  EXPECT_EQ(Promote(2), "FAILED_PRECONDITION: member 2 of group 7 is not a learner");
}

TEST_F(MemberPlanTest, ALearnerThatMayHaveNoStateReplacesNobody) {
  AddLearner(6);
  now_.status.progress.back().cordoned = true;
  now_.membership.members[6].set_replaces(2);
  EXPECT_EQ(Promote(6),
            "FAILED_PRECONDITION: member 6 of group 7 is cordoned or quarantined, so it cannot "
            "replace member 2: uncordon or remove it");
}

TEST_F(MemberPlanTest, ALearnerIsNotPromotedWithoutALiveMajority) {
  AddLearner(6);
  now_.status.progress.back().recent_active = false;
  EXPECT_EQ(Promote(6), "FAILED_PRECONDITION: member 6 of group 7 has not responded recently");
  now_.status.progress.back().recent_active = true;
  Kill(2);
  Kill(3);
  EXPECT_EQ(Promote(6),
            "FAILED_PRECONDITION: the voters of group 7 would be 1,2,3,6, but only 2 of these 4 "
            "are healthy, which is not a majority: replace or restart member 2,3 first");
  now_.membership.members[6].set_replaces(3);
  // Well in the new half, not in the old one.
  EXPECT_EQ(Promote(6),
            "FAILED_PRECONDITION: the voters of group 7 would be 1,2,3, but only 1 of these 3 are "
            "healthy, which is not a majority: replace or restart member 2,3 first");
}

TEST_F(MemberPlanTest, ALearnerWithoutRoomDoesNotTurnWritesOff) {
  AddLearner(6);
  now_.status.progress.back().disk_full = true;
  EXPECT_EQ(Promote(6), "add voter 6");
  Of(2).disk_full = true;
  EXPECT_EQ(
      Promote(6),
      "FAILED_PRECONDITION: the voters of group 7 would be 1,2,3,6, but only 2 of these 4 have "
      "room on their disks, which is not a majority: make room on, or replace member 2,6 first");
  // They are refused already.
  Of(3).disk_full = true;
  EXPECT_EQ(Promote(6), "add voter 6");
}

TEST(CertificateTest, NamesTheBirthsVotersAndTheOneThatCame) {
  catalog::BirthCertificate birth;
  birth.set_cluster_id("c1");
  birth.add_members()->set_id(1);
  birth.add_members()->set_id(4);
  birth.mutable_members(1)->set_role(catalog::Member::LEARNER);
  catalog::Member member;
  member.set_id(6);
  member.set_replaces(1);
  catalog::BirthCertificate certificate = CertificateOf(birth, member);
  ASSERT_EQ(certificate.members_size(), 2);
  EXPECT_EQ(certificate.cluster_id(), "c1");
  EXPECT_EQ(certificate.members(0).id(), 1u);
  EXPECT_EQ(certificate.members(1).id(), 6u);
  EXPECT_EQ(certificate.members(1).role(), catalog::Member::LEARNER);
  EXPECT_EQ(certificate.members(1).replaces(), 0u);
}

}  // namespace
}  // namespace kdb::member
