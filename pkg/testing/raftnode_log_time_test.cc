// How nodes carry readings of log time and anchors.
#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <utility>

#include "pkg/raftnode/log_time_keeper.h"
#include "pkg/testing/raft_cluster.h"

namespace kdb::testing {
namespace {

struct RecordingTimeKeeper final : raftnode::LogTimeKeeper {
  int64_t LeaderTimeMs(raft::Term) override { return 5000; }
  void OnLeaderTime(const raft::LogTimeReading& reading) override { newest = reading; }
  raft::LogTimeReading AnchorFor(raft::Term) override { return {.ms = 7}; }
  void OnElected(raft::Term term, raft::Index index) override { elected_with = {term, index}; }

  raft::LogTimeReading newest;
  std::pair<raft::Term, raft::Index> elected_with;
};

class RaftNodeLogTime : public ::testing::Test {
 protected:
  RaftNodeLogTime() {
    for (raft::NodeId id = 1; id <= 3; ++id) cluster_.member(id).options.log_time = &keepers_[id];
    cluster_.StartAll();
  }

  std::array<RecordingTimeKeeper, 4> keepers_;  // by id
  RaftCluster cluster_{1, 3};
};

TEST_F(RaftNodeLogTime, TheNextLeaderHasAReadingThatCoversItsLog) {
  RaftMember& first = cluster_.AwaitLeader();
  const raft::Term term = first.term();
  ASSERT_TRUE(cluster_.Propose(first, "a").ok());
  first.Crash();
  const RecordingTimeKeeper& next = keepers_[cluster_.AwaitLeaderOtherThan(first.id()).id()];
  EXPECT_EQ(next.elected_with.first, term);
  EXPECT_GE(next.elected_with.second, 2u);
  EXPECT_EQ(next.newest, (raft::LogTimeReading{term, next.elected_with.second, 5000}));
}

TEST_F(RaftNodeLogTime, HeartbeatsRenewTheReadingAndAnswersDoNot) {
  RaftMember& leader = cluster_.AwaitLeader();
  cluster_.loop.RunFor(std::chrono::seconds(1));
  RecordingTimeKeeper& follower = keepers_[leader.id() % 3 + 1];
  follower.newest = {};
  cluster_.loop.RunFor(std::chrono::seconds(1));
  EXPECT_EQ(follower.newest,
            (raft::LogTimeReading{leader.term(), leader.node().End().index, 5000}));
  EXPECT_EQ(keepers_[leader.id()].newest, raft::LogTimeReading());
}

TEST_F(RaftNodeLogTime, ADeposedLeadersReadingIsDropped) {
  RaftMember& leader = cluster_.AwaitLeader();
  raft::Message late;
  late.from = leader.id() % 3 + 1;
  late.term = leader.term() - 1;
  late.log_time = {.term = late.term, .index = 1, .ms = 9000};
  leader.node().Deliver({late});
  cluster_.loop.RunFor(std::chrono::milliseconds(10));
  EXPECT_EQ(keepers_[leader.id()].newest, raft::LogTimeReading());
}

}  // namespace
}  // namespace kdb::testing
