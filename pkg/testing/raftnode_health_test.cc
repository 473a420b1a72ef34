// RaftNode on machines that are slow or half broken.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "pkg/testing/raft_cluster.h"

namespace kdb::testing {
namespace {

using raft::Sickness;
using namespace std::chrono_literals;

class RaftNodeHealth : public ::testing::Test {
 protected:
  static constexpr size_t kBytes = 2100;  // too much to be applied on the raft role

  RaftNodeHealth() {
    cluster_.StartAll();
    EXPECT_EQ(&cluster_.AwaitLeader(), &first_);
    Write(2s);
  }

  // Proposes at whichever member leads. Returns the number of successes.
  int Write(SimLoop::Duration span, SimLoop::Duration every = 50ms) {
    written_ = 0;
    for (; span > 0s; span -= every) {
      if (RaftMember* leader = cluster_.leader()) {
        leader->node().Propose(Payload(std::string(kBytes, 'a')),
                               [this](const absl::StatusOr<Payload>& r) { written_ += r.ok(); });
      }
      cluster_.loop.RunFor(every);
    }
    return written_;
  }
  static void SetSync(RaftMember& member, SimLoop::Duration time) {
    member.log_executor->SetLatency(time, time);
  }
  void SetAllSyncs(SimLoop::Duration time) {
    for (RaftMember* member : {&first_, &second_, &third_}) SetSync(*member, time);
  }
  // `keep` may change a message, or drop it by returning false.
  void Filter(RaftMember& to, const std::function<bool(raft::Message&)>& keep) {
    cluster_.raft_network.Attach(to.id(), [&to, keep](std::vector<raft::Message> messages) {
      for (raft::Message& m : messages) {
        if (keep(m)) to.node().Deliver({m});
      }
    });
  }
  raft::Vitals SeenOf(const RaftMember& member) {
    return cluster_.AwaitLeader().node().Status().progress.at(member.id() - 1).vitals;
  }
  raft::Term Elections() { return third_.term() - 1; }
  void ExpectYield(SimLoop::Duration within, Sickness sickness) {
    Write(within);
    EXPECT_FALSE(first_.leads());
    const raft::Term elections = Elections();
    EXPECT_GE(Write(20s), 395);
    EXPECT_EQ(Elections(), elections);
    EXPECT_EQ(SeenOf(first_).sickness, sickness);
    EXPECT_NE(SeenOf(first_).yielded_ms, 0u);
  }

  int written_ = 0;
  RaftCluster cluster_{61, 3};
  RaftMember& first_ = cluster_.member(1);
  RaftMember& second_ = cluster_.member(2);
  RaftMember& third_ = cluster_.member(3);
};

TEST_F(RaftNodeHealth, ASlowLeaderYieldsAndMayLeadOnceItIsHealthy) {
  const obs::Gauge& slow = first_.metrics.AddGauge("kdb_raft_sick", "", {{"reason", "slow"}});
  SetSync(first_, 300ms);
  ExpectYield(6s, Sickness::kSlow);
  EXPECT_EQ(slow.Value(), 1);
  EXPECT_EQ(first_.degraded, "");
  SetSync(first_, 1ms);
  Write(2s);
  EXPECT_EQ(slow.Value(), 0);
  EXPECT_TRUE(cluster_.Transfer(cluster_.AwaitLeader(), first_.id()).ok());
}

TEST_F(RaftNodeHealth, ASlowLeaderYieldsInAGroupThatSeldomWrites) {
  SetSync(first_, 300ms);
  Write(12s, 2s);
  EXPECT_FALSE(first_.leads());
}

TEST_F(RaftNodeHealth, AStarvedLeaderYields) {
  for (int i = 0; i < 25; ++i) {
    first_.Freeze();
    Write(250ms);
    first_.Thaw();
    Write(50ms);
  }
  EXPECT_FALSE(first_.leads());
  EXPECT_NE(first_.node().Status().vitals.yielded_ms, 0u);
}

TEST_F(RaftNodeHealth, SlowTableReadsMakeAMemberSlow) {
  second_.Stop();
  second_.options.oldest_read = [] { return 200ms; };
  ASSERT_TRUE(second_.Start().ok());
  Write(6s);
  EXPECT_EQ(SeenOf(second_).sickness, Sickness::kSlow);
  EXPECT_EQ(first_.node().Status().successor, third_.id());
}

TEST_F(RaftNodeHealth, AStuckLeaderYields) {
  first_.apply_executor->Pause();
  ExpectYield(4s, Sickness::kStuck);
}

TEST_F(RaftNodeHealth, ALeaderWithoutRoomDoesNotHandBackToAStuckMember) {
  first_.apply_executor->Pause();
  Write(1s);
  second_.FillDisk(95);
  third_.FillDisk(95);
  cluster_.loop.RunFor(30s);
  EXPECT_EQ(Elections(), 1u);
}

TEST_F(RaftNodeHealth, AStalledLeaderStepsDown) {
  first_.log_executor->Pause();
  ExpectYield(3s, Sickness::kStalled);
}

TEST_F(RaftNodeHealth, ALeaderWhoseEntriesAreLostStepsDown) {
  for (RaftMember* to : {&second_, &third_}) {
    Filter(*to, [](const raft::Message& m) { return m.from != 1 || m.entries.empty(); });
  }
  ExpectYield(8s, Sickness::kCutOff);
}

TEST_F(RaftNodeHealth, ALeaderIsNotCutOffFromFollowersWhoseDisksHang) {
  Filter(first_, [](raft::Message& m) {
    if (m.vitals) {
      m.vitals->delay = {60'000, raft::Delay::kRead};
      m.vitals->sickness = Sickness::kStuck;
    }
    return true;
  });
  second_.log_executor->Pause();
  third_.log_executor->Pause();
  Write(20s);
  EXPECT_TRUE(first_.leads());
}

TEST_F(RaftNodeHealth, AStuckFollowerGetsNoTransferAndLetsOthersWin) {
  second_.apply_executor->Pause();
  Write(4s);
  EXPECT_THAT(cluster_.Transfer(first_, 2).ToString(), ::testing::HasSubstr("is stuck"));
  for (int i = 0; i < 10; ++i) {
    RaftMember& old = cluster_.AwaitLeader();
    old.Crash();
    ASSERT_TRUE(cluster_.loop.RunUntil([&] { return cluster_.leader() != nullptr; }, 5s));
    ASSERT_FALSE(second_.leads());
    ASSERT_TRUE(old.Start().ok());
    Write(1s);
  }
}

TEST_F(RaftNodeHealth, TwoSickMembersLeaveTheLeadToTheThirdInOneElection) {
  SetSync(first_, 1500ms);
  SetSync(second_, 1500ms);
  Write(60s);
  EXPECT_TRUE(third_.leads());
  EXPECT_EQ(Elections(), 1u);
}

TEST_F(RaftNodeHealth, ASicknessThatComesAndGoesMovesTheLeadAwayForGood) {
  for (int i = 0; i < 20; ++i) {
    SetSync(first_, i % 2 == 0 ? 300ms : 1ms);
    SetSync(second_, i % 2 == 0 ? 1ms : 300ms);
    Write(8s);
  }
  EXPECT_TRUE(third_.leads());
  EXPECT_LE(Elections(), 2u);
}

TEST_F(RaftNodeHealth, SlownessThatFollowsTheLeaderStopsAfterOneTour) {
  for (int i = 0; i < 120; ++i) {
    for (RaftMember* m : {&first_, &second_, &third_}) SetSync(*m, m->leads() ? 300ms : 1ms);
    Write(1s);
  }
  EXPECT_EQ(Elections(), 2u);
}

TEST_F(RaftNodeHealth, EquallySlowDisksKeepTheirLeader) {
  for (const auto sync : {300ms, 1200ms, 6000ms, 1ms}) {
    SetAllSyncs(sync);
    EXPECT_GT(Write(30s), 0);
    if (sync == 6000ms) cluster_.loop.RunFor(60s);
    EXPECT_EQ(Elections(), 0u) << sync.count();
  }
}

TEST_F(RaftNodeHealth, EquallySlowDisksElectALeader) {
  SetAllSyncs(1200ms);
  first_.Crash();
  EXPECT_GT(Write(40s), 0);
}

TEST_F(RaftNodeHealth, AQuickCandidateLearnsToWaitForASlowVoter) {
  SetSync(second_, 1200ms);
  Write(5s);
  cluster_.network.Cut(1, 2);  // only the third member's log can win
  Write(200ms);
  first_.Crash();
  EXPECT_GT(Write(30s), 0);
}

TEST_F(RaftNodeHealth, OlderPeersTakeOverOnlyAfterAStall) {
  Filter(first_, [](raft::Message& m) {
    m.vitals.reset();
    return true;
  });
  SetSync(first_, 300ms);
  Write(30s);
  EXPECT_EQ(Elections(), 0u);
  first_.log_executor->Pause();
  Write(2s);
  EXPECT_FALSE(first_.leads());
}

TEST_F(RaftNodeHealth, ClockSamplesThatWaitedThroughAPauseAreDropped) {
  raft::Message reply;
  reply.type = raft::MessageType::kHeartbeatReply;
  reply.wall_ms = 1;
  second_.Freeze();
  second_.node().Deliver({reply});
  cluster_.loop.RunFor(4s);
  second_.node().Deliver({reply});
  second_.Thaw();
  cluster_.loop.RunFor(200ms);
  EXPECT_THAT(second_.peer_clocks, ::testing::IsEmpty());
  second_.node().Deliver({reply});
  cluster_.loop.RunFor(1ms);
  EXPECT_THAT(second_.peer_clocks, ::testing::SizeIs(1));
}

TEST(RaftNodeSlowElection, TheOnlyVoterWinsItsFirstTerm) {
  RaftCluster cluster(62, 1);
  cluster.member(1).log_executor->SetLatency(3s, 3s);
  cluster.StartAll();
  EXPECT_EQ(cluster.AwaitLeader().term(), 1u);
}

TEST(RaftNodeSlowElection, EndsWithinFifteenSeconds) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    RaftCluster cluster(seed, 3);
    cluster.StartAll();
    RaftMember& old = cluster.AwaitLeader();
    old.Crash();
    if (seed % 2 == 0) {
      ASSERT_TRUE(old.Start().ok());
    }
    for (raft::NodeId id : {1, 2, 3}) cluster.member(id).log_executor->SetLatency(600ms, 1200ms);
    EXPECT_TRUE(cluster.loop.RunUntil([&] { return cluster.leader() != nullptr; }, 15s)) << seed;
  }
}

}  // namespace
}  // namespace kdb::testing
