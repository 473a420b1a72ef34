#include "pkg/raftnode/group_room.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

namespace kdb::raftnode {
namespace {

class GroupRoomTest : public ::testing::Test {
 protected:
  GroupRoomTest() { SetConf({1, 2, 3}, {}, {4}); }

  void SetConf(std::vector<raft::NodeId> voters, std::vector<raft::NodeId> outgoing,
               std::vector<raft::NodeId> learners) {
    leader_.id = 1;
    leader_.conf.voters = std::move(voters);
    leader_.conf.voters_outgoing = std::move(outgoing);
    leader_.conf.learners = std::move(learners);
  }
  // What the leader has heard of its members.
  void SetFull(const std::vector<raft::NodeId>& full) {
    leader_.progress.clear();
    for (raft::NodeId id : full) leader_.progress.push_back({.id = id, .disk_full = true});
  }
  bool Refuses() {
    room_.Update(leader_);
    return room_.status().refuses_growth();
  }

  raft::RaftStatus leader_;
  GroupRoom room_;
};

TEST_F(GroupRoomTest, OneFullFollowerHoldsNobodyUp) {
  SetFull({2, 4});
  EXPECT_FALSE(Refuses());
}

TEST_F(GroupRoomTest, AFullMajorityRefusesUntilOneHasRoom) {
  SetFull({2, 3});
  EXPECT_TRUE(Refuses());
  EXPECT_TRUE(room_.status().quorum_full);
  SetFull({2});
  EXPECT_FALSE(Refuses());
}

TEST_F(GroupRoomTest, AFullLeaderRefuses) {
  room_.SetOwn(DiskLevel::kWarn, "86 %");
  EXPECT_FALSE(Refuses());
  room_.SetOwn(DiskLevel::kFull, "93 %");
  SetFull({1});
  EXPECT_TRUE(Refuses());
  EXPECT_FALSE(room_.status().quorum_full);
  EXPECT_EQ(room_.status().text, "93 %");
}

TEST_F(GroupRoomTest, BothHalvesOfAJointConfigurationNeedRoom) {
  SetConf({1, 2, 3}, {1, 4, 5}, {});
  SetFull({4});
  EXPECT_FALSE(Refuses());
  SetFull({4, 5});
  EXPECT_TRUE(Refuses());
}

TEST_F(GroupRoomTest, TheTextIsThatOfTheMoment) {
  room_.SetOwn(DiskLevel::kWarn, "85 %");
  EXPECT_TRUE(room_.Update(leader_));
  room_.SetOwn(DiskLevel::kWarn, "91 %");
  EXPECT_TRUE(room_.Update(leader_));
  EXPECT_EQ(room_.status().text, "91 %");
  EXPECT_FALSE(room_.Update(leader_));
}

TEST_F(GroupRoomTest, ADiskThatWasNotMeasuredHasNoFigures) {
  EXPECT_EQ(Describe(room_.status()), "the disk has room");
  EXPECT_EQ(Describe(DiskStatus{.text = "5 %"}), "the disk has room (5 %)");
}

TEST_F(GroupRoomTest, TellsOfChangesAlone) {
  EXPECT_FALSE(room_.Update(leader_));
  SetFull({2});
  EXPECT_FALSE(room_.Update(leader_));
  SetFull({2, 3});
  EXPECT_TRUE(room_.Update(leader_));
  EXPECT_FALSE(room_.Update(leader_));
  SetFull({});  // it leads no more
  EXPECT_TRUE(room_.Update(leader_));
}

}  // namespace
}  // namespace kdb::raftnode
