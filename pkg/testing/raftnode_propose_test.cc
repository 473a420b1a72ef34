// RaftNode in clusters: proposals, reads, leadership.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>

#include "pkg/testing/raft_cluster.h"

namespace kdb::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

raftnode::ProposeDone Into(std::vector<absl::Status>& statuses) {
  return [&statuses](absl::StatusOr<Payload> r) { statuses.push_back(r.status()); };
}

TEST(RaftNodePropose, ResultComesFromTheStateMachineAndAllReplicasAgree) {
  RaftCluster cluster(1, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  EXPECT_EQ(*cluster.Propose(leader, "a"), "1");
  EXPECT_EQ(*cluster.Propose(leader, "b"), "2");
  ASSERT_TRUE(cluster.AwaitSameState());
  for (raft::NodeId id : {1, 2, 3})
    EXPECT_THAT(cluster.member(id).machine().values(), ElementsAre("a", "b"));
}

TEST(RaftNodePropose, SingleMemberLeadsItself) {
  RaftCluster cluster(2, 1);
  cluster.StartAll();
  RaftMember& only = cluster.AwaitLeader();
  EXPECT_EQ(*cluster.Propose(only, "a"), "1");
  only.Crash();
  ASSERT_TRUE(only.Start().ok());
  cluster.AwaitLeader();
  EXPECT_EQ(*cluster.Propose(only, "b"), "2");
}

TEST(RaftNodePropose, OneSyncCarriesWhatArrivedDuringTheLast) {
  RaftCluster cluster(3, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  for (raft::NodeId id : {1, 2, 3})
    cluster.member(id).log_executor->SetLatency(milliseconds(5), milliseconds(5));
  double syncs = leader.Count("kdb_raft_entries_per_fsync");
  double entries = leader.Sum("kdb_raft_entries_per_fsync");
  std::vector<absl::Status> done;
  for (int i = 0; i < 200; ++i) {
    leader.node().Propose(Payload("x"), Into(done));
    cluster.loop.RunFor(milliseconds(1));
  }
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return done.size() == 200; }, seconds(5)));
  for (const absl::Status& s : done) EXPECT_TRUE(s.ok()) << s;
  syncs = leader.Count("kdb_raft_entries_per_fsync") - syncs;
  entries = leader.Sum("kdb_raft_entries_per_fsync") - entries;
  EXPECT_EQ(entries, 200);
  // One sync per 5 ms, and one proposal per 1 ms.
  EXPECT_LE(syncs, 50);
}

TEST(RaftNodePropose, BurstIsOneSyncAndOneTaskOfTheRaftRole) {
  RaftCluster cluster(4, 1);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  double syncs = leader.Count("kdb_raft_fsync_seconds");
  std::vector<absl::Status> done;
  for (int i = 0; i < 100; ++i) leader.node().Propose(Payload("x"), Into(done));
  EXPECT_EQ(leader.raft_executor->Backlog(), 1);
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return done.size() == 100; }, seconds(5)));
  EXPECT_EQ(leader.Count("kdb_raft_fsync_seconds") - syncs, 1);
}

TEST(RaftNodePropose, WhatIsNewIsLoggedBeforeWhatIsCommittedIsApplied) {
  std::vector<size_t> log_tasks;  // that wait when entries are applied
  RaftCluster cluster(4, 1);
  cluster.StartAll();
  RaftMember& only = cluster.AwaitLeader();
  cluster.loop.RunFor(seconds(1));
  only.log_executor->SetLatency(milliseconds(0), milliseconds(0));  // no tick comes in between
  const double syncs = only.Count("kdb_raft_fsync_seconds");
  std::vector<absl::Status> done;
  only.node().Propose(Payload("a"), Into(done));
  auto logging = [&] { return only.log_executor->Backlog() == 1; };
  ASSERT_TRUE(cluster.loop.RunUntil(logging, seconds(5)));
  only.raft_executor->Pause();
  auto synced = [&] { return only.Count("kdb_raft_fsync_seconds") > syncs; };
  ASSERT_TRUE(cluster.loop.RunUntil(synced, seconds(5)));
  // So the raft role finds the second when it hears that the first is durable.
  only.node().Propose(Payload("b"), Into(done));
  only.machine().set_apply_fault([&] {
    log_tasks.push_back(only.log_executor->Backlog());
    return absl::OkStatus();
  });
  only.raft_executor->Resume();
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return done.size() == 2; }, seconds(5)));
  EXPECT_EQ(log_tasks.front(), 1u);
}

TEST(RaftNodePropose, ADurableWriteWakesUpOnlyALeaderThatAFollowerHasAnswered) {
  using std::chrono::milliseconds;
  RaftCluster cluster(5, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  for (int round = 0; round < 6; ++round) {
    const bool leader_is_last = round < 3;
    for (raft::NodeId id : {1, 2, 3}) {
      const milliseconds sync((id == leader.id()) == leader_is_last ? 5 : 1);
      cluster.member(id).log_executor->SetLatency(sync, sync);
    }
    cluster.loop.RunFor(seconds(1));
    RaftMember& member = cluster.member(1 + round % 3);
    const double syncs = member.Count("kdb_raft_fsync_seconds");
    leader.node().Propose(Payload("x"), [](const absl::StatusOr<Payload>&) {});
    auto synced = [&] { return member.Count("kdb_raft_fsync_seconds") > syncs; };
    ASSERT_TRUE(cluster.loop.RunUntil(synced, seconds(5)));
    EXPECT_EQ(member.raft_executor->Backlog(), member.leads() && leader_is_last ? 1u : 0u) << round;
  }
}

TEST(RaftNodePropose, FollowerRefusesAndNothingIsApplied) {
  RaftCluster cluster(5, 3);
  cluster.StartAll();
  raft::NodeId leader = cluster.AwaitLeader().id();
  RaftMember& follower = cluster.member(leader % 3 + 1);
  EXPECT_TRUE(absl::IsFailedPrecondition(cluster.Propose(follower, "a").status()));
  EXPECT_TRUE(absl::IsFailedPrecondition(cluster.Read(follower)));
  ASSERT_TRUE(cluster.AwaitSameState());
  EXPECT_THAT(cluster.member(leader).machine().values(), IsEmpty());
}

TEST(RaftNodePropose, WhatIsMeantForAnotherTermIsRefused) {
  RaftCluster cluster(5, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  const raft::Term term = leader.node().Status().term;
  std::vector<absl::Status> done;
  for (raft::Term t : {term - 1, term, term + 1})
    leader.node().ProposeInTerm(t, Payload(std::to_string(t)), Into(done));
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return done.size() == 3; }, seconds(5)));
  EXPECT_EQ(std::count_if(done.begin(), done.end(), absl::IsFailedPrecondition), 2);
  EXPECT_THAT(leader.machine().values(), ElementsAre(std::to_string(term)));
}

TEST(RaftNodePropose, WhatWaitedForLongIsRefused) {
  RaftCluster cluster(5, 1);
  cluster.StartAll();
  RaftMember& only = cluster.AwaitLeader();
  std::vector<absl::Status> done;
  only.raft_executor->Pause();
  only.node().Propose(Payload("old"), Into(done));
  cluster.loop.RunFor(only.options.election_timeout() + milliseconds(1));
  only.raft_executor->Resume();
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return done.size() == 1; }, seconds(5)));
  EXPECT_TRUE(absl::IsUnavailable(done[0])) << done[0];
  EXPECT_EQ(*cluster.Propose(only, "new"), "1");
  EXPECT_THAT(only.machine().values(), ElementsAre("new"));
}

TEST(RaftNodePropose, MailboxIsBoundedAndRefusalsComeLater) {
  raftnode::Options options = RaftCluster::DefaultOptions();
  options.max_outstanding = 10;
  RaftCluster cluster(6, 1, options);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  std::vector<absl::Status> done;
  for (int i = 0; i < 30; ++i) leader.node().Propose(Payload("x"), Into(done));
  EXPECT_THAT(done, IsEmpty());  // never inside Propose
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return done.size() == 30; }, seconds(5)));
  std::map<absl::StatusCode, int> codes;
  for (const absl::Status& s : done) ++codes[s.code()];
  EXPECT_EQ(codes[absl::StatusCode::kOk], 10);
  EXPECT_EQ(codes[absl::StatusCode::kResourceExhausted], 20);
  EXPECT_TRUE(std::none_of(done.begin(), done.end(), raftnode::IsDiskFull));
  EXPECT_EQ(leader.Sum("kdb_raft_refused_proposals_total"), 20);
  EXPECT_TRUE(cluster.Propose(leader, "y").ok());  // places are free again
}

TEST(RaftNodePropose, LostLeadershipAborts) {
  RaftCluster cluster(7, 3);
  cluster.StartAll();
  RaftMember& old = cluster.AwaitLeader();
  for (raft::NodeId id : {1, 2, 3})
    if (id != old.id()) cluster.network.CutBoth(old.id(), id);
  std::vector<absl::Status> done;
  old.node().Propose(Payload("lost"), Into(done));
  RaftMember& next = cluster.AwaitLeaderOtherThan(old.id());
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return !done.empty(); }, seconds(5)));
  EXPECT_TRUE(absl::IsAborted(done[0])) << done[0];
  EXPECT_EQ(*cluster.Propose(next, "kept"), "1");
  cluster.network.Heal();
  ASSERT_TRUE(cluster.AwaitSameState());
  EXPECT_THAT(old.machine().values(), ElementsAre("kept"));
}

TEST(RaftNodePropose, AbortedProposalMayYetBeApplied) {
  RaftCluster cluster(8, 3);
  cluster.StartAll();
  RaftMember& old = cluster.AwaitLeader();
  // The followers get the entry; their answers do not come back.
  for (raft::NodeId id : {1, 2, 3})
    if (id != old.id()) cluster.network.Cut(id, old.id());
  std::vector<absl::Status> done;
  old.node().Propose(Payload("unknown"), Into(done));
  cluster.loop.RunFor(milliseconds(20));
  for (raft::NodeId id : {1, 2, 3})
    if (id != old.id()) cluster.network.CutBoth(id, old.id());
  cluster.AwaitLeaderOtherThan(old.id());
  cluster.network.Heal();
  ASSERT_TRUE(cluster.AwaitSameState());
  ASSERT_THAT(done, SizeIs(1));
  EXPECT_TRUE(absl::IsAborted(done[0])) << done[0];
  EXPECT_THAT(old.machine().values(), ElementsAre("unknown"));
}

TEST(RaftNodePropose, StoppedNodeAnswersWhatIsPending) {
  RaftCluster cluster(9, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  leader.log_executor->Pause();
  leader.apply_executor->Pause();
  std::vector<absl::Status> proposals;
  std::vector<absl::Status> reads;
  leader.node().Propose(Payload("logged"), Into(proposals));
  cluster.loop.RunFor(milliseconds(20));
  leader.node().Propose(Payload("in the mailbox"), Into(proposals));
  leader.node().Read([&](absl::Status s) { reads.push_back(s); });
  leader.Stop();
  ASSERT_THAT(proposals, SizeIs(2));
  for (const absl::Status& s : proposals) EXPECT_TRUE(absl::IsAborted(s)) << s;
  ASSERT_THAT(reads, SizeIs(1));
  EXPECT_TRUE(absl::IsUnavailable(reads[0])) << reads[0];
}

TEST(RaftNodeRead, SeesAllThatWasAcknowledgedBefore) {
  RaftCluster cluster(10, 3);
  cluster.StartAll();
  RaftMember& old = cluster.AwaitLeader();
  RaftMember& next = cluster.member(old.id() % 3 + 1);
  next.apply_executor->Pause();
  ASSERT_TRUE(cluster.Propose(old, "x").ok());
  ASSERT_TRUE(cluster.Transfer(old, next.id()).ok());
  std::optional<absl::Status> read;
  next.node().Read([&read](absl::Status s) { read = std::move(s); });
  cluster.loop.RunFor(seconds(1));
  EXPECT_FALSE(read.has_value());  // "x" is not applied there
  next.apply_executor->Resume();
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return read.has_value(); }, seconds(5)));
  EXPECT_TRUE(read->ok()) << *read;
  EXPECT_THAT(next.machine().values(), ElementsAre("x"));
}

TEST(RaftNodeRead, WaitingReadsShareARound) {
  RaftCluster cluster(11, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  double rounds = leader.Count("kdb_raft_reads_per_round");
  int done = 0;
  for (int i = 0; i < 100; ++i) {
    leader.node().Read([&](absl::Status s) { done += s.ok(); });
    cluster.loop.RunFor(std::chrono::microseconds(10));
  }
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return done == 100; }, seconds(5)));
  EXPECT_LE(leader.Count("kdb_raft_reads_per_round") - rounds, 20);
}

TEST(RaftNodeRead, LeaderCutOffFromTheMajorityDoesNotAnswer) {
  RaftCluster cluster(12, 3);
  cluster.StartAll();
  RaftMember& old = cluster.AwaitLeader();
  for (raft::NodeId id : {1, 2, 3})
    if (id != old.id()) cluster.network.CutBoth(old.id(), id);
  EXPECT_TRUE(absl::IsFailedPrecondition(cluster.Read(old)));
}

TEST(RaftNodeLeadership, TransferEndsWithTheTargetInCharge) {
  RaftCluster cluster(13, 3);
  cluster.StartAll();
  RaftMember& old = cluster.AwaitLeader();
  raft::NodeId target = old.id() % 3 + 1;
  SimLoop::Duration begin = cluster.loop.Now();
  EXPECT_EQ(cluster.Transfer(old, target), absl::OkStatus());
  EXPECT_LT(cluster.loop.Now() - begin, milliseconds(200));
  EXPECT_EQ(cluster.AwaitLeader().id(), target);
}

TEST(RaftNodeLeadership, TransferToAMemberThatJustDiedIsGivenUp) {
  RaftCluster cluster(14, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  raft::NodeId target = leader.id() % 3 + 1;
  cluster.member(target).Crash();
  SimLoop::Duration begin = cluster.loop.Now();
  absl::Status given_up = cluster.Transfer(leader, target);
  EXPECT_TRUE(absl::IsDeadlineExceeded(given_up)) << given_up;
  EXPECT_LE(cluster.loop.Now() - begin, (leader.options.election_ticks + 1) * leader.options.tick);
  EXPECT_TRUE(cluster.Propose(leader, "a").ok());
}

TEST(RaftNodeLeadership, TransferToADeadMemberIsRefused) {
  RaftCluster cluster(19, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  raft::NodeId target = leader.id() % 3 + 1;
  cluster.member(target).Crash();
  cluster.loop.RunFor(2 * leader.options.election_timeout());
  absl::Status refused = cluster.Transfer(leader, target);
  EXPECT_TRUE(absl::IsFailedPrecondition(refused)) << refused;
  EXPECT_THAT(refused.message(), HasSubstr("was not heard of lately"));
  EXPECT_TRUE(cluster.Propose(leader, "a").ok());
}

TEST(RaftNodeLeadership, TransferToTheLeaderItselfHasNothingToDo) {
  RaftCluster cluster(20, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  raft::Term term = leader.term();
  EXPECT_TRUE(cluster.Transfer(leader, leader.id()).ok());
  cluster.loop.RunFor(seconds(1));
  EXPECT_TRUE(leader.leads());
  EXPECT_EQ(leader.term(), term);
}

TEST(RaftNodeLeadership, FrozenLeaderComesBackHarmlessly) {
  RaftCluster cluster(15, 3);
  cluster.StartAll();
  RaftMember& old = cluster.AwaitLeader();
  ASSERT_TRUE(cluster.Propose(old, "a").ok());
  old.Freeze();
  RaftMember& next = cluster.AwaitLeaderOtherThan(old.id());
  ASSERT_TRUE(cluster.Propose(next, "b").ok());
  cluster.loop.RunFor(seconds(5));
  raft::Term term = next.term();
  old.Thaw();
  cluster.loop.RunFor(seconds(2));
  EXPECT_TRUE(next.leads());
  EXPECT_EQ(next.term(), term);  // nobody campaigned
  EXPECT_EQ(old.degraded_changes, 0);
  ASSERT_TRUE(cluster.AwaitSameState());
  EXPECT_THAT(old.machine().values(), ElementsAre("a", "b"));
}

TEST(RaftNodeLeadership, FrozenFollowerDoesNotCampaign) {
  RaftCluster cluster(16, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  RaftMember& follower = cluster.member(leader.id() % 3 + 1);
  raft::Term term = leader.term();
  follower.Freeze();
  cluster.loop.RunFor(seconds(5));
  follower.Thaw();
  cluster.loop.RunFor(seconds(2));
  EXPECT_TRUE(leader.leads());
  EXPECT_EQ(leader.term(), term);
  EXPECT_GE(follower.Sum("kdb_raft_late_ticks_total"), 1);
}

TEST(RaftNodeLeadership, AFailOverIsOneChange) {
  RaftCluster cluster(17, 3);
  cluster.StartAll();
  RaftMember& old = cluster.AwaitLeader();
  RaftMember& other = cluster.member(old.id() % 3 + 1);
  cluster.loop.RunFor(seconds(1));
  const double before = other.Sum("kdb_raft_leader_changes_total");
  old.Crash();
  cluster.AwaitLeaderOtherThan(old.id());
  cluster.loop.RunFor(seconds(1));
  EXPECT_EQ(other.Sum("kdb_raft_leader_changes_total") - before, 1);
}

TEST(RaftNodeLeadership, LeaderHearsItsPeersClocks) {
  RaftCluster cluster(17, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  cluster.loop.RunFor(seconds(1));
  for (raft::NodeId peer : {leader.id() % 3 + 1, (leader.id() + 1) % 3 + 1})
    EXPECT_THAT(leader.peer_clocks, ::testing::Contains(peer));
}

TEST(RaftNodeMembership, ChangeReachesTheStateMachineWithItsConfiguration) {
  RaftCluster cluster(18, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  raft::ConfChange change;
  change.steps = {{raft::ConfChangeKind::kRemove, leader.id() % 3 + 1}};
  std::optional<absl::Status> done;
  leader.node().ProposeConfChange({change, leader.term(), 0},
                                  [&](absl::StatusOr<Payload> r) { done = r.status(); });
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return done.has_value(); }, seconds(5)));
  EXPECT_TRUE(done->ok()) << *done;
  cluster.loop.RunFor(leader.options.tick);  // Status() is as of the last one
  EXPECT_THAT(leader.machine().applied().membership.conf.voters, SizeIs(2));
  EXPECT_EQ(leader.machine().applied().membership.conf, leader.node().Status().conf);
}

}  // namespace
}  // namespace kdb::testing
