// Leases with real drivers, logs and data directories, on simulated clocks.
#include <gtest/gtest.h>

#include <memory>
#include <optional>

#include "pkg/testing/raft_cluster.h"

namespace kdb::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

raftnode::Options WithLeases(bool on = true) {
  raftnode::Options options = RaftCluster::DefaultOptions();
  options.lease_reads = on;
  return options;
}

// A group of three with a leader that holds a lease.
struct LeasedGroup {
  explicit LeasedGroup(uint64_t seed, bool leases = true) : cluster(seed, 3, WithLeases(leases)) {
    cluster.StartAll();
    leader = &cluster.AwaitLeader();
    one = &cluster.member(leader->id() % 3 + 1);
    other = &cluster.member(one->id() % 3 + 1);
    cluster.loop.RunFor(milliseconds(200));
  }

  void IsolateLeader() { cluster.network.Partition({leader->id()}, {one->id(), other->id()}); }
  bool Replaced() const { return one->leads() || other->leads(); }

  // Whether the first leader answers a read without a round.
  bool ReadsByLease() {
    const double before = leader->Sum("kdb_raft_lease_reads_total");
    leader->node().Read([](const absl::Status&) {});
    cluster.loop.RunFor(milliseconds(1));
    return leader->Sum("kdb_raft_lease_reads_total") > before;
  }

  // The first leader must hold no lease at the moment when another one is elected.
  void ExpectNoOverlap() {
    ASSERT_TRUE(cluster.loop.RunUntil([&] { return Replaced(); }, seconds(10)));
    leader->Thaw();
    EXPECT_FALSE(ReadsByLease());
  }

  RaftCluster cluster;
  RaftMember* leader = nullptr;
  RaftMember* one = nullptr;
  RaftMember* other = nullptr;
};

TEST(NodeLeaseTest, AReadSendsNoMessage) {
  LeasedGroup group(1);
  group.IsolateLeader();
  EXPECT_TRUE(group.cluster.Read(*group.leader).ok());
  EXPECT_TRUE(group.ReadsByLease());
  group.cluster.loop.RunFor(milliseconds(360));
  EXPECT_TRUE(group.leader->leads());
  EXPECT_FALSE(group.ReadsByLease());
}

TEST(NodeLeaseTest, ItIsOffByDefault) {
  EXPECT_FALSE(raftnode::Options().lease_reads);
  EXPECT_FALSE(LeasedGroup(1, false).ReadsByLease());
}

TEST(NodeLeaseTest, AReadWaitsForTheStateMachine) {
  LeasedGroup group(1);
  group.leader->apply_executor->Pause();
  const raft::Index before = group.leader->node().Status().commit;
  group.leader->node().Propose(Payload(std::string(10'000, 'x')), [](const auto&) {});
  group.cluster.loop.RunFor(milliseconds(100));
  ASSERT_GT(group.leader->node().Status().commit, before);
  auto seen = std::make_shared<std::optional<size_t>>();
  group.leader->node().Read([seen, &group](const absl::Status& status) {
    if (status.ok()) *seen = group.leader->machine().values().size();
  });
  group.cluster.loop.RunFor(milliseconds(10));
  EXPECT_FALSE(seen->has_value());
  group.leader->apply_executor->Resume();
  group.cluster.loop.RunFor(milliseconds(10));
  EXPECT_EQ(*seen, 1u);
}

TEST(NodeLeaseTest, FollowersWithoutTheSettingGiveNone) {
  LeasedGroup group(1);
  for (RaftMember* follower : {group.one, group.other}) {
    EXPECT_TRUE(group.ReadsByLease());
    follower->Stop();
    follower->options.lease_reads = false;
    ASSERT_TRUE(follower->Start().ok());
    group.cluster.loop.RunFor(seconds(1));
  }
  EXPECT_FALSE(group.ReadsByLease());
  EXPECT_TRUE(group.cluster.Read(*group.leader).ok());
}

TEST(NodeLeaseTest, ASlowLeaderLosesItBeforeFastFollowersElect) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    LeasedGroup group(seed);
    for (RaftMember* member : {group.leader, group.one, group.other}) {
      member->clock.SetDrift(member == group.leader ? -100'000 : 100'000);
      member->raft_executor->SetTimerRate(member->clock.timer_rate());
    }
    group.cluster.loop.RunFor(milliseconds(100 + seed));
    ASSERT_TRUE(group.ReadsByLease());
    group.IsolateLeader();
    group.ExpectNoOverlap();
  }
}

TEST(NodeLeaseTest, AReadThatWaitedInAStoppedProcessIsNotServed) {
  LeasedGroup group(1);
  group.leader->Freeze();
  group.IsolateLeader();
  auto served = std::make_shared<bool>(false);
  group.leader->node().Read([served](const absl::Status& status) { *served = status.ok(); });
  group.ExpectNoOverlap();
  EXPECT_FALSE(*served);
}

TEST(NodeLeaseTest, ItRunsOutWhileTheMachineIsSuspended) {
  LeasedGroup group(1);
  group.leader->Freeze();
  group.IsolateLeader();
  group.cluster.loop.RunFor(seconds(3));
  group.leader->clock.WasSuspended(seconds(3));
  group.ExpectNoOverlap();
}

// The other follower is cut off and wants to lead. The restarted one has lost its memory, its
// setting and its long election timeout.
TEST(NodeLeaseTest, AFollowerKeepsItsPromiseOverARestart) {
  LeasedGroup group(1);
  group.cluster.network.CutBoth(group.leader->id(), group.other->id());
  group.cluster.loop.RunFor(seconds(2));
  ASSERT_TRUE(group.ReadsByLease());
  group.IsolateLeader();
  group.one->Crash();
  group.one->options.lease_reads = false;
  group.one->options.tick = milliseconds(5);
  ASSERT_TRUE(group.one->Start().ok());
  group.ExpectNoOverlap();
}

TEST(NodeLeaseTest, ATransferNeedNotWaitForPromises) {
  LeasedGroup group(1);
  const SimLoop::Duration began = group.cluster.loop.Now();
  ASSERT_TRUE(group.cluster.Transfer(*group.leader, group.one->id()).ok());
  EXPECT_LT(group.cluster.loop.Now() - began, milliseconds(20));
}

TEST(NodeLeaseTest, AMemberThatHasJustStartedTakesOverLater) {
  LeasedGroup group(1);
  group.one->Stop();
  ASSERT_TRUE(group.one->Start().ok());
  group.cluster.loop.RunFor(milliseconds(100));
  EXPECT_TRUE(absl::IsUnavailable(group.cluster.Transfer(*group.leader, group.one->id())));
  group.cluster.loop.RunFor(milliseconds(450));
  EXPECT_TRUE(group.cluster.Transfer(*group.leader, group.one->id()).ok());
}

// Returns the message that tells `one` to take over, which never got there.
raft::Message FailTransfer(LeasedGroup& group) {
  raft::Message order;
  group.cluster.raft_network.SetTap([&order](const raft::Message& m) {
    if (m.type == raft::MessageType::kTransferTo) order = m;
  });
  group.cluster.network.CutBoth(group.leader->id(), group.one->id());
  EXPECT_TRUE(absl::IsDeadlineExceeded(group.cluster.Transfer(*group.leader, group.one->id())));
  group.cluster.raft_network.SetTap(nullptr);
  return order;
}

TEST(NodeLeaseTest, ATransferThatWasGivenUpCannotBreakTheNextLease) {
  LeasedGroup group(1);
  raft::Message order = FailTransfer(group);
  group.cluster.loop.RunFor(milliseconds(100));
  ASSERT_TRUE(group.ReadsByLease());
  group.IsolateLeader();
  const raft::Term term = group.one->term();
  group.one->node().Deliver({std::move(order)});
  group.cluster.loop.RunFor(milliseconds(10));
  EXPECT_GT(group.one->term(), term);
  group.ExpectNoOverlap();
}

TEST(NodeLeaseTest, ALeaderThatHearsNothingOfItsSuccessorHasNone) {
  LeasedGroup group(1);
  for (const RaftMember* follower : {group.one, group.other}) {
    group.cluster.network.Cut(follower->id(), group.leader->id());
  }
  group.leader->node().TransferLeader(group.one->id(), [](const absl::Status&) {});
  group.ExpectNoOverlap();
  EXPECT_TRUE(group.leader->leads());
}

TEST(NodeLeaseTest, AFailOverTakesNoLonger) {
  const auto fail_overs = [](bool leases) {
    SimLoop::Duration sum{0};
    for (uint64_t seed = 1; seed <= 50; ++seed) {
      LeasedGroup group(seed, leases);
      const SimLoop::Duration began = group.cluster.loop.Now();
      group.leader->Crash();
      EXPECT_TRUE(group.cluster.loop.RunUntil([&] { return group.Replaced(); }, seconds(10)));
      sum += group.cluster.loop.Now() - began;
    }
    return sum;
  };
  EXPECT_LE(fail_overs(true), fail_overs(false) * 105 / 100);
}

}  // namespace
}  // namespace kdb::testing
