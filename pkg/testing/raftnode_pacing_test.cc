// RaftNode in clusters: writes that follow each other closely (pkg/raftnode/append_pacer.h).
#include <gtest/gtest.h>

#include <algorithm>

#include "pkg/raftnode/append_pacer.h"
#include "pkg/testing/raft_cluster.h"

namespace kdb::testing {
namespace {

class RaftNodePacing : public ::testing::Test {
 protected:
  using Pacer = raftnode::AppendPacer;

  RaftNodePacing() {
    cluster_.StartAll();
    leader_ = &cluster_.AwaitLeader();
    for (raft::NodeId id : {1, 2, 3}) {
      if (id != leader_->id()) followers_.push_back(&cluster_.member(id));
    }
  }

  // One after the other; returns the longest that one took.
  SimLoop::Duration Write(int count) {
    SimLoop::Duration longest{0};
    for (int i = 0; i < count; ++i) {
      const SimLoop::Duration began = leader_->clock.Monotonic();
      EXPECT_TRUE(cluster_.Propose(*leader_, "x").ok());
      longest = std::max(longest, leader_->clock.Monotonic() - began);
    }
    return longest;
  }
  double FollowerSyncs() const {
    const std::string metric = "kdb_raft_entries_per_fsync";
    return followers_[0]->Count(metric) + followers_[1]->Count(metric);
  }

  RaftCluster cluster_{1, 3};
  RaftMember* leader_ = nullptr;
  std::vector<RaftMember*> followers_;
};

TEST_F(RaftNodePacing, FollowersTogetherSyncLittleMoreThanOne) {
  const double before = FollowerSyncs();
  Write(1000);
  EXPECT_LT(FollowerSyncs() - before, 1300);
}

TEST_F(RaftNodePacing, AllHaveTheLastEntrySoonAfterIt) {
  for (int count = 1; count < 20; ++count) {
    Write(count);
    const double entries = leader_->Sum("kdb_raft_entries_per_fsync");
    cluster_.loop.RunFor(Pacer::kAllEvery + Pacer::kLate * 3 / 2);
    for (const RaftMember* follower : followers_) {
      ASSERT_EQ(follower->Sum("kdb_raft_entries_per_fsync"), entries) << count;
    }
  }
}

TEST_F(RaftNodePacing, AFollowerThatStopsDelaysWritesByMilliseconds) {
  const SimLoop::Duration usual = Write(100);
  for (int round = 0; round < 20; ++round) {
    RaftMember& follower = *followers_[round % 2];
    Write(30 + round);
    follower.Freeze();
    EXPECT_LT(Write(30), 2 * usual + Pacer::kLate) << round;
    follower.Thaw();
  }
}

TEST_F(RaftNodePacing, FollowersOfASlowGroupTogetherSyncLittleMoreThanOne) {
  for (raft::NodeId id : {1, 2, 3}) {
    cluster_.member(id).log_executor->SetLatency(std::chrono::milliseconds(4),
                                                 std::chrono::milliseconds(7));
  }
  Write(50);
  const double before = FollowerSyncs();
  Write(300);
  EXPECT_LT(FollowerSyncs() - before, 420);
}

// Its log does not wake the leader before a follower has answered, but must do so afterwards.
TEST_F(RaftNodePacing, ALeaderWithTheSlowestLogDoesNotWaitForATick) {
  leader_->log_executor->SetLatency(std::chrono::milliseconds(5), std::chrono::milliseconds(5));
  for (int i = 0; i < 20; ++i) {
    cluster_.loop.RunFor(std::chrono::milliseconds(107));
    EXPECT_LT(Write(1), std::chrono::milliseconds(7)) << i;
  }
}

}  // namespace
}  // namespace kdb::testing
