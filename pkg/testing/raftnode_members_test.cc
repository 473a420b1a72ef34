// Members that come, go and are replaced, by the keeper of whoever leads.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <map>
#include <optional>

#include "pkg/raft/conf_change.h"
#include "pkg/testing/raftnode_members_fixture_test.h"

namespace kdb::testing {
namespace {

using ::testing::HasSubstr;

TEST_F(MembersTest, AServerIsAddedCatchesUpAndVotes) {
  servers_.Add("m4");
  EXPECT_EQ(*Add("m4"), 4u);
  ASSERT_TRUE(Await("voters 1,2,3,4")) << Text();
  ASSERT_TRUE(cluster_.AwaitSameState());
  EXPECT_EQ(cluster_.member(4).machine().values(), std::vector<std::string>{"first"});
  EXPECT_EQ(*Add("m4"), 4u);  // repeated
  // It counts: with one of the four gone all commits, with two nothing does.
  RaftMember& leader = cluster_.AwaitLeader();
  cluster_.member(leader.id() % 3 + 1).Crash();
  Propose("second");
  EXPECT_EQ(Members().members.at(4).role(), catalog::Member::VOTER);
  ASSERT_TRUE(leader.leads());
  cluster_.member(4).Crash();
  EXPECT_FALSE(cluster_.Propose(leader, "third").ok());
}

TEST_F(MembersTest, AServerIsToldAgainAndAgainAlsoByTheNextLeader) {
  servers_.Add("m4");
  servers_.deaf = true;
  EXPECT_EQ(*Add("m4"), 4u);
  cluster_.loop.RunFor(seconds(2));
  EXPECT_EQ(Text(), "voters 1,2,3, learner 4");
  EXPECT_THAT(WaitsFor(4), HasSubstr("no membership record yet: connection refused"));
  EXPECT_GE(servers_.told, 3);
  EXPECT_LE(servers_.told, 6);
  const NodeId old = cluster_.AwaitLeader().id();
  cluster_.member(old).Crash();
  cluster_.AwaitLeaderOtherThan(old);
  servers_.deaf = false;
  ASSERT_TRUE(Await("voters 1,2,3,4")) << Text() << WaitsFor(4);
}

TEST_F(MembersTest, ALearnerFarBehindIsNotPromotedBeforeItHasAll) {
  servers_.Add("m4");
  ASSERT_TRUE(Add("m4").ok());
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return cluster_.size() == 4; }, seconds(5)));
  for (NodeId id : {1, 2, 3}) cluster_.network.CutBoth(id, 4);
  for (int i = 0; i < 20; ++i) Propose("more");
  cluster_.loop.RunFor(seconds(3));
  EXPECT_EQ(Text(), "voters 1,2,3, learner 4");
  EXPECT_THAT(WaitsFor(4), HasSubstr("catching up: has "));
  EXPECT_THAT(WaitsFor(4),
              HasSubstr("has not responded recently: start its server on its directory"));
  cluster_.network.Heal();
  ASSERT_TRUE(Await("voters 1,2,3,4"));
}

TEST_F(MembersTest, ADeadMemberIsReplacedInOneStep) {
  const NodeId dead = cluster_.AwaitLeader().id() % 3 + 1;
  cluster_.member(dead).Crash();
  cluster_.loop.RunFor(seconds(2));
  // At its own address, on an empty directory.
  servers_.Add(fmt::format("m{}", dead));
  EXPECT_EQ(*Replace(dead, fmt::format("m{}", dead)), 4u);
  EXPECT_EQ(*Replace(dead, fmt::format("m{}", dead)), 4u);  // repeated while under way
  std::vector<NodeId> voters = {1, 2, 3, 4};
  std::erase(voters, dead);
  ASSERT_TRUE(Await(fmt::format("voters {}", fmt::join(voters, ",")))) << Text();
  EXPECT_EQ(*Replace(dead, fmt::format("m{}", dead)), 4u);  // and after
  Propose("second");
  ASSERT_TRUE(cluster_.AwaitSameState());
  EXPECT_THAT(Remove(dead).status(), absl::OkStatus());
}

TEST_F(MembersTest, TheLeaderIsReplacedBehindATransfer) {
  const NodeId old = cluster_.AwaitLeader().id();
  servers_.Add("m4");
  EXPECT_EQ(*Replace(old, "m4"), 4u);
  std::vector<NodeId> voters = {1, 2, 3, 4};
  std::erase(voters, old);
  ASSERT_TRUE(Await(fmt::format("voters {}", fmt::join(voters, ",")))) << Text();
  EXPECT_FALSE(cluster_.member(old).leads());
  Propose("second");
}

TEST_F(MembersTest, TheLeaderIsRemovedBehindATransfer) {
  const NodeId old = cluster_.AwaitLeader().id();
  EXPECT_EQ(*Remove(old), old);
  EXPECT_EQ(Members().conf.voters.size(), 2u);
  EXPECT_FALSE(cluster_.member(old).leads());
  EXPECT_EQ(*Remove(old), old);  // repeated
  Propose("second");
}

// Without the keeper's transfer, as the thesis has it (4.2.2).
TEST_F(MembersTest, ALeaderThatIsRemovedStepsDownOnceThatIsCommitted) {
  RaftMember& old = cluster_.AwaitLeader();
  std::optional<absl::Status> done;
  old.node().ProposeConfChange(
      {{{{raft::ConfChangeKind::kRemove, old.id()}}, ""}, old.term(), Members().index},
      [&](const absl::StatusOr<Payload>& r) { done = r.status(); });
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return done.has_value(); }, seconds(5)));
  EXPECT_TRUE(done->ok()) << *done;
  EXPECT_FALSE(old.leads());
  RaftMember& next = cluster_.AwaitLeaderOtherThan(old.id());
  const raft::Term term = next.term();
  ASSERT_TRUE(cluster_.Propose(next, "second").ok());
  // It does not disturb the others afterwards.
  cluster_.loop.RunFor(seconds(10));
  EXPECT_EQ(cluster_.AwaitLeader().term(), term);
  EXPECT_FALSE(old.leads());
}

// The others have the change and do not know that it is committed: to elect, they may need whom it
// removes.
TEST_F(MembersTest, AChangeIsNotConfirmedByALeaderThatIsDeposedBeforeItIsInForce) {
  RaftMember& old = cluster_.AwaitLeader();
  const NodeId a = old.id() % 3 + 1, b = a % 3 + 1;
  std::optional<absl::Status> done;
  old.node().ProposeConfChange(
      {{{{raft::ConfChangeKind::kRemove, b}}, ""}, old.term(), Members().index},
      [&](const absl::StatusOr<Payload>& r) { done = r.status(); });
  raft::Index index = 0;
  bool acknowledged = false;
  cluster_.raft_network.SetTap([&](const raft::Message& m) {
    for (const raft::Entry& e : m.entries) {
      if (e.type == raft::EntryType::kConfChange) index = e.index;
    }
    const bool reply = m.type == raft::MessageType::kAppendReply && !m.reject;
    acknowledged |= reply && index != 0 && m.index >= index;
  });
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return acknowledged; }, seconds(5)));
  cluster_.raft_network.SetTap(nullptr);
  for (NodeId follower : {a, b}) cluster_.network.Cut(old.id(), follower);
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return done.has_value(); }, seconds(20)));
  EXPECT_TRUE(absl::IsAborted(*done)) << *done;
  EXPECT_EQ(old.node().Status().commit, index);
}

// No other disk is quick enough to take over under load, and during a transfer nothing is proposed.
TEST_F(MembersTest, ALeaderThatCannotHandOverServesOnWhileItIsReplaced) {
  RaftMember& old = cluster_.AwaitLeader();
  auto slow_down = [&](milliseconds by) {
    for (NodeId id = 1; id <= cluster_.size(); ++id) {
      if (id != old.id()) cluster_.member(id).log_executor->SetLatency(by, by);
    }
  };
  slow_down(milliseconds(700));
  servers_.Add("m4");
  int proposed = 0, refused = 0;
  auto propose_for = [&](seconds span) {
    for (milliseconds t{0}; t < span; t += milliseconds(20)) {
      ++proposed;
      old.node().Propose(Payload("more"), [&refused](const absl::StatusOr<Payload>& r) {
        refused += absl::IsUnavailable(r.status());
      });
      cluster_.loop.RunFor(milliseconds(20));
    }
  };
  propose_for(seconds(1));
  ASSERT_EQ(*Replace(old.id(), "m4"), 4u);
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return cluster_.size() == 4; }, seconds(5)));
  slow_down(milliseconds(700));
  propose_for(seconds(20));
  EXPECT_TRUE(old.leads());
  EXPECT_GT(refused, 0);  // it was tried
  EXPECT_LT(refused, proposed / 4);
  slow_down(milliseconds(0));
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return !old.leads(); }, seconds(20)));
  EXPECT_TRUE(cluster_.loop.RunUntil([&] { return !raft::IsVoter(Members().conf, old.id()); },
                                     seconds(20)));
}

TEST_F(MembersTest, AChangeIsLoggedInTheTermOfItsJudgementOrNotAtAll) {
  RaftMember& leader = cluster_.AwaitLeader();
  const absl::Status refused = ProposeAt(
      leader, {{{{raft::ConfChangeKind::kRemove, leader.id() % 3 + 1}}, ""}, leader.term() - 1, 0});
  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  EXPECT_EQ(Text(), "voters 1,2,3");
}

// The leader judged that learner 4 takes the place of 3, and was held up; meanwhile 4 was removed.
TEST_F(MembersTest, AChangeIsLoggedWithTheMembersOfItsJudgementOrNotAtAll) {
  RaftMember& leader = cluster_.AwaitLeader();
  const NodeId replaced = leader.id() % 3 + 1;
  servers_.Add("m4");
  servers_.deaf = true;
  ASSERT_EQ(*Replace(replaced, "m4"), 4u);
  const raft::Index judged = Members().index;
  ASSERT_TRUE(Remove(4).ok());
  cluster_.loop.RunFor(seconds(1));  // no change is under way any more
  const absl::Status refused = ProposeAt(
      leader,
      {{{{raft::ConfChangeKind::kAddVoter, 4}, {raft::ConfChangeKind::kRemove, replaced}}, ""},
       leader.term(),
       judged});
  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  cluster_.loop.RunFor(seconds(1));
  EXPECT_EQ(Text(), "voters 1,2,3");
}

TEST_F(MembersTest, ALeaderWhoseDiskIsFullHandsOverAndIsReplaced) {
  const NodeId old = cluster_.AwaitLeader().id();
  RaftMember& stuck = cluster_.member(old);
  stuck.machine().set_apply_fault([] { return absl::ResourceExhaustedError("no space"); });
  stuck.node().Propose(Payload("second"), [](const absl::StatusOr<Payload>&) {});
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return !stuck.leads(); }, seconds(5)));
  servers_.Add("m4");
  EXPECT_EQ(*Replace(old, "m4"), 4u);
  std::vector<NodeId> voters = {1, 2, 3, 4};
  std::erase(voters, old);
  ASSERT_TRUE(Await(fmt::format("voters {}", fmt::join(voters, ",")))) << Text();
  Propose("third");
}

TEST_F(MembersTest, OneChangeAtATime) {
  servers_.Add("m4");
  servers_.Add("m5");
  servers_.deaf = true;
  ASSERT_TRUE(Add("m4").ok());
  for (const absl::Status& s :
       {Add("m5").status(), Replace(2, "m5").status(), Remove(2).status()}) {
    EXPECT_THAT(std::string(s.message()), HasSubstr("member 4 of group 1 is being added")) << s;
  }
  EXPECT_TRUE(Remove(4).ok());
  EXPECT_EQ(Text(), "voters 1,2,3");
  EXPECT_EQ(*Add("m5"), 5u);  // 4 is never used again
}

TEST_F(MembersTest, RemovalThatWouldLeaveNoLiveMajorityIsRefused) {
  const NodeId leader = cluster_.AwaitLeader().id();
  const NodeId dead = leader % 3 + 1;
  const NodeId other = dead % 3 + 1;
  cluster_.member(dead).Crash();
  cluster_.loop.RunFor(seconds(2));
  EXPECT_THAT(std::string(Remove(other).status().message()), HasSubstr("not a majority"));
  EXPECT_EQ(Text(), "voters 1,2,3");
  EXPECT_TRUE(Remove(dead).ok());
}

TEST_F(MembersTest, APeerChangesItsAddress) {
  const NodeId other = cluster_.AwaitLeader().id() % 3 + 1;
  servers_.servers["elsewhere"] = servers_.servers[fmt::format("m{}", other)];
  EXPECT_EQ(*Update(other, "elsewhere"), other);
  EXPECT_EQ(Members().members.at(other).address(), "elsewhere");
  EXPECT_EQ(Text(), "voters 1,2,3");
  EXPECT_TRUE(Update(other, "elsewhere").ok());  // repeated
}

TEST_F(MembersTest, CallsUnderWayAreBoundedAndAllAreAnswered) {
  RaftMember& leader = cluster_.AwaitLeader();
  std::map<absl::StatusCode, size_t> codes;
  for (size_t i = 0; i < 40; ++i) {
    leader.keeper->Add("nobody",
                       [&](const absl::StatusOr<NodeId>& r) { ++codes[r.status().code()]; });
  }
  EXPECT_EQ(codes[absl::StatusCode::kResourceExhausted], 40 - Keeper::kMaxCalls);
  leader.Stop();
  EXPECT_EQ(codes[absl::StatusCode::kUnavailable], Keeper::kMaxCalls);
}

TEST_F(MembersTest, ALeaderThatIsDeposedMeanwhileAsksForARepeat) {
  RaftMember& old = cluster_.AwaitLeader();
  servers_.Add("m4");
  for (NodeId id : {1, 2, 3}) {
    if (id != old.id()) cluster_.network.CutBoth(id, old.id());
  }
  absl::Status status;
  old.keeper->Add("m4", [&](const absl::StatusOr<NodeId>& r) { status = r.status(); });
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return !status.ok(); }, seconds(5)));
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_EQ(Text(), "voters 1,2,3");
}

// Its process stood still, and this call came before it heard of its successor.
TEST_F(MembersTest, ADeposedLeaderDoesNotAnswerFromTheMembersThatItKnows) {
  RaftMember& old = cluster_.AwaitLeader();
  const NodeId other = old.id() % 3 + 1;
  const std::string address = fmt::format("m{}", other);
  old.raft_executor->Pause();
  cluster_.AwaitLeaderOtherThan(old.id());
  servers_.servers["elsewhere"] = servers_.servers[address];
  ASSERT_EQ(*Update(other, "elsewhere"), other);
  std::vector<absl::Status> answers;
  auto note = [&](const absl::StatusOr<NodeId>& r) { answers.push_back(r.status()); };
  old.keeper->Update(other, address, note);  // so it is there
  old.keeper->Remove(9, note);               // not so there
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return answers.size() == 2; }, seconds(5)));
  for (const absl::Status& s : answers) EXPECT_TRUE(absl::IsUnavailable(s)) << s;
}

TEST_F(MembersTest, AServerThatStopsBlamesNobodyElse) {
  servers_.cancelled = true;
  absl::Status status;
  cluster_.AwaitLeader().keeper->Add("m4",
                                     [&](const absl::StatusOr<NodeId>& r) { status = r.status(); });
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return !status.ok(); }, seconds(5)));
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
}

TEST_F(MembersTest, AFollowerRefuses) {
  RaftMember& follower = cluster_.member(cluster_.AwaitLeader().id() % 3 + 1);
  absl::Status status;
  follower.keeper->Remove(1, [&](const absl::StatusOr<NodeId>& r) { status = r.status(); });
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return !status.ok(); }, seconds(5)));
  EXPECT_TRUE(absl::IsFailedPrecondition(status)) << status;
  EXPECT_FALSE(follower.keeper->Members().ok());
}

class SingleMemberTest : public MembersTest {
 protected:
  SingleMemberTest() : MembersTest(1) {}
};

TEST_F(SingleMemberTest, TheLastVoterStays) {
  EXPECT_THAT(std::string(Remove(1).status().message()), HasSubstr("the last voter"));
  servers_.Add("m2");
  ASSERT_TRUE(Add("m2").ok());
  ASSERT_TRUE(Await("voters 1,2"));
  EXPECT_TRUE(Remove(1).ok());
  EXPECT_EQ(Text(), "voters 2");
  Propose("second");
}

}  // namespace
}  // namespace kdb::testing
