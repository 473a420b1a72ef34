// RaftNode on a log that has lost its end, and beside members whose logs have.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/check.h"
#include "pkg/base/damage.h"
#include "pkg/base/log_trouble.h"
#include "pkg/testing/raft_cluster.h"
#include "pkg/testing/raftnode_members_fixture_test.h"
#include "pkg/wal/format.h"

namespace kdb::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

constexpr milliseconds kEndIsNoted = raftnode::kNoteEndEvery + milliseconds(10);

// The last written block of the newest segment reads as zeros. The member is down.
void ZeroLastBlock(RaftMember& member) {
  std::string path;
  const std::vector<std::string> names = *member.fs.List(member.options.paths.log());
  for (const std::string& name : names) {
    if (name.ends_with(".wal")) path = member.options.paths.log() + "/" + name;
  }
  std::string bytes = *ReadFile(member.fs, path);
  // Far enough back that it has an entry, and not only the mark.
  const size_t from = (bytes.find_last_not_of('\0') - 1000) / wal::kBlock * wal::kBlock;
  std::fill(bytes.begin() + static_cast<ptrdiff_t>(from), bytes.end(), '\0');
  KDB_CHECK(WriteFileDurably(member.fs, path, bytes).ok());
}

void WriteValues(RaftCluster& cluster, RaftMember& leader, int count) {
  for (int i = 0; i < count; ++i) ASSERT_TRUE(cluster.Propose(leader, std::string(300, 'v')).ok());
}

// Two members have 50 writes that the third has missed. The power fails, and one loses a block.
class RaftNodeLostEnd : public ::testing::Test {
 protected:
  RaftNodeLostEnd() {
    cluster_.StartAll();
    damaged_ = &cluster_.AwaitLeader();
    whole_ = &cluster_.member(damaged_->id() % 3 + 1);
    behind_ = &cluster_.member(whole_->id() % 3 + 1);
    EXPECT_TRUE(cluster_.AwaitSameState());
    behind_->Stop();
    WriteValues(cluster_, *damaged_, 50);
    cluster_.loop.RunFor(kEndIsNoted);
    whole_->Crash();
    damaged_->Crash();
    ZeroLastBlock(*damaged_);
  }

  RaftCluster cluster_{51, 3};
  RaftMember* damaged_;
  RaftMember* whole_;
  RaftMember* behind_;
};

TEST_F(RaftNodeLostEnd, TheMemberDoesNotStartAndNothingIsLost) {
  damaged_->options.accept_data_loss = true;  // which counts only for the only voter
  const absl::Status refused = damaged_->Start();
  EXPECT_TRUE(IsDamage(refused)) << refused;
  EXPECT_THAT(refused.ToString(), HasSubstr(std::string(kLostLogEnd)));
  ASSERT_TRUE(behind_->Start().ok() && whole_->Start().ok());
  EXPECT_EQ(*cluster_.Propose(cluster_.AwaitLeader(), "later"), "51");
}

TEST_F(RaftNodeLostEnd, IfItGoesUnnoticedTheWholeMemberStopsAndKeepsItsLog) {
  ASSERT_TRUE(damaged_->fs.Remove(damaged_->options.paths.log() + "/end").ok());
  ASSERT_TRUE(damaged_->Start().ok() && behind_->Start().ok());
  RaftMember& leader = cluster_.AwaitLeader();
  ASSERT_TRUE(whole_->Start().ok());
  ASSERT_TRUE(cluster_.loop.RunUntil([&] { return !whole_->fatal.ok(); }, seconds(5)));
  EXPECT_TRUE(IsDamage(whole_->fatal));
  EXPECT_THAT(whole_->fatal.ToString(), HasSubstr(std::string(kHasLostWrites)));
  WriteValues(cluster_, leader, 50);
  whole_->Stop();
  wal::Recovered found;
  const auto log =
      wal::Wal::Open(whole_->fs, whole_->options.paths.log(), whole_->options.wal, &found);
  ASSERT_TRUE(log.ok());
  EXPECT_EQ(found.last_index, 51u);
  EXPECT_LT((*log)->TermAt(51), leader.term());
}

// The lost end might have promoted the learner.
TEST_F(MembersTest, TheOnlyVoterAcceptsNoLossBesideALearner) {
  RaftMember& only = cluster_.AwaitLeader();
  ASSERT_TRUE(Remove(only.id() % 3 + 1).ok());
  ASSERT_TRUE(Remove((only.id() + 1) % 3 + 1).ok());
  servers_.Add("m4");
  servers_.deaf = true;
  ASSERT_TRUE(Add("m4").ok());
  ASSERT_TRUE(Await("voters " + std::to_string(only.id()) + ", learner 4")) << Text();
  ASSERT_TRUE(only.machine().Flush().ok());
  WriteValues(cluster_, only, 50);
  only.Stop();
  ZeroLastBlock(only);
  only.options.accept_data_loss = true;
  EXPECT_TRUE(IsDamage(only.Start()));
}

class RaftNodeOnlyVoter : public ::testing::Test {
 protected:
  RaftNodeOnlyVoter() {
    cluster_.StartAll();
    WriteValues(cluster_, cluster_.AwaitLeader(), 50);
  }
  // Returns how many values it has then.
  size_t AcceptLoss() {
    ZeroLastBlock(only_);
    EXPECT_TRUE(IsDamage(only_.Start()));
    only_.options.accept_data_loss = true;
    KDB_CHECK(only_.Start().ok());
    EXPECT_TRUE(cluster_.Propose(cluster_.AwaitLeader(), "later").ok());
    only_.Crash();
    only_.options.accept_data_loss = false;
    KDB_CHECK(only_.Start().ok());
    cluster_.AwaitLeader();
    EXPECT_EQ(only_.machine().values().back(), "later");
    return only_.machine().values().size() - 1;
  }

  RaftCluster cluster_{52, 1};
  RaftMember& only_ = cluster_.member(1);
};

TEST_F(RaftNodeOnlyVoter, GoesOnWithWhatIsLeft) {
  only_.Stop();  // at once: a clean stop leaves no window
  const size_t left = AcceptLoss();
  EXPECT_LT(left, 50u);
  EXPECT_GT(left, 35u);
}

TEST_F(RaftNodeOnlyVoter, KeepsAStateThatIsAheadOfTheLog) {
  cluster_.loop.RunFor(kEndIsNoted);
  ASSERT_TRUE(only_.machine().Flush().ok());
  only_.Crash();
  EXPECT_EQ(AcceptLoss(), 50u);
}

TEST_F(RaftNodeOnlyVoter, NoWriteWaitsForTheNote) {
  only_.catch_up_executor->Pause();
  int noted = 0;
  only_.fs.faults().SetHook([&noted](FsOp op, const std::string& path) {
    noted += op == FsOp::kSync && path.ends_with("/end");
    return absl::OkStatus();
  });
  WriteValues(cluster_, only_, 10);
  cluster_.loop.RunFor(seconds(2));
  EXPECT_EQ(noted, 0);
  only_.catch_up_executor->Resume();
  cluster_.loop.RunFor(seconds(10));
  EXPECT_EQ(noted, 1);
  only_.fs.faults().Clear();
}

TEST(RaftNodeProgress, AFollowerThatGetsNoEntriesIsNotHealthyUntilItDoes) {
  RaftCluster cluster(53, 3);
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  RaftMember& follower = cluster.member(leader.id() % 3 + 1);
  bool drops = true;
  cluster.raft_network.Attach(follower.id(), [&](std::vector<raft::Message> messages) {
    std::erase_if(messages, [&](const raft::Message& m) {
      return drops && m.type == raft::MessageType::kAppend;
    });
    follower.node().Deliver(std::move(messages));
  });
  const auto stuck = [&] { return leader.node().Status().progress.at(follower.id() - 1).stuck; };
  WriteValues(cluster, leader, 1);
  cluster.loop.RunFor(seconds(7));
  EXPECT_THAT(follower.degraded, HasSubstr(std::string(kNoProgress)));
  EXPECT_TRUE(stuck());
  EXPECT_THAT(cluster.Transfer(leader, follower.id()).ToString(), HasSubstr("makes no progress"));
  drops = false;
  cluster.loop.RunFor(seconds(1));
  EXPECT_EQ(follower.degraded, "");
  EXPECT_FALSE(stuck());
}

}  // namespace
}  // namespace kdb::testing
