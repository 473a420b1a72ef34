// Entries that go to a quorum alone (Asked::kQuorum), on a leader that is fed by hand.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <utility>

#include "pkg/raft/memory_log_test.h"
#include "pkg/raft/raft.h"

namespace kdb::raft {
namespace {

class DeferralTest : public ::testing::Test {
 protected:
  using Sent = std::map<NodeId, size_t>;  // entries, by follower

  // Node 1 leads, and all have acknowledged its first entry, in the order of `followers`.
  void Lead(ConfState conf, const std::vector<NodeId>& followers) {
    Config config;
    config.id = 1;
    raft_ = std::make_unique<Raft>(config, Initial{.hard_state = {}, .conf = std::move(conf)}, log_,
                                   Random(1));
    raft_->Campaign();
    for (MessageType reply : {MessageType::kPreVoteReply, MessageType::kVoteReply}) {
      Take();
      for (NodeId id : followers) raft_->Step(From(id, reply));
    }
    ASSERT_EQ(raft_->role(), Role::kLeader);
    Take();
    for (NodeId id : followers) Ack(id, 1);
  }
  void Lead(const std::vector<NodeId>& followers) {
    ConfState conf;
    for (NodeId id = 1; id <= followers.size() + 1; ++id) conf.voters.push_back(id);
    Lead(conf, followers);
  }

  static Message From(NodeId from, MessageType type) {
    Message m;
    m.type = type;
    m.from = from;
    m.to = 1;
    m.term = 1;
    return m;
  }
  void Ack(NodeId from, Index index, bool disk_full = false) {
    Message m = From(from, MessageType::kAppendReply);
    m.index = index;
    m.disk_full = disk_full;
    raft_->Step(m);
  }
  Sent Take() {
    const Ready ready = raft_->TakeReady();
    log_.Append(ready.entries);
    raft_->Persisted(ready.seq);
    Sent sent;
    for (const Message& m : ready.messages) {
      if (!m.entries.empty()) sent[m.to] += m.entries.size();
    }
    return sent;
  }
  Sent Propose(Asked asked) {
    EXPECT_TRUE(raft_->Propose({Payload(std::string("x"))}, asked).ok());
    return Take();
  }

  MemoryLog log_;
  std::unique_ptr<Raft> raft_;
};

TEST_F(DeferralTest, TheFirstToAcknowledgeGetsEntriesAndTheOtherAllAtOnceLater) {
  Lead({3, 2});
  EXPECT_EQ(Propose(Asked::kQuorum), (Sent{{3, 1}}));
  EXPECT_EQ(Propose(Asked::kQuorum), (Sent{{3, 1}}));
  Ack(3, 3);
  EXPECT_EQ(raft_->commit(), 3u);
  EXPECT_EQ(Propose(Asked::kAll), (Sent{{2, 3}, {3, 1}}));
  Ack(2, 4);
  Ack(3, 4);
  EXPECT_EQ(Propose(Asked::kQuorum), (Sent{{2, 1}}));
}

TEST_F(DeferralTest, TheOtherTakesOverFromOneThatDoesNotAnswer) {
  Lead({2, 3});
  EXPECT_EQ(Propose(Asked::kQuorum), (Sent{{2, 1}}));
  raft_->SendToAll();
  EXPECT_EQ(Take(), (Sent{{3, 1}}));
  Ack(3, 2);
  EXPECT_EQ(raft_->commit(), 2u);
  EXPECT_EQ(Propose(Asked::kQuorum), (Sent{{3, 1}}));
}

TEST_F(DeferralTest, NothingIsDeferredBeyondATick) {
  Lead({2, 3});
  Propose(Asked::kQuorum);
  raft_->Tick();
  EXPECT_EQ(Take(), (Sent{{3, 1}}));
}

TEST_F(DeferralTest, ASuccessorGetsWhatItLacksAtOnce) {
  Lead({2, 3});
  Propose(Asked::kQuorum);
  ASSERT_TRUE(raft_->TransferLeader(3).ok());
  EXPECT_EQ(Take(), (Sent{{3, 1}}));
}

TEST_F(DeferralTest, FiveMembersNeedTwoFollowers) {
  Lead({5, 2, 4, 3});
  EXPECT_EQ(Propose(Asked::kQuorum), (Sent{{2, 1}, {5, 1}}));
}

TEST_F(DeferralTest, ALearnerIsNoPartOfAQuorum) {
  ConfState conf;
  conf.voters = {1, 2, 3};
  conf.learners = {4};
  Lead(conf, {4, 3, 2});
  EXPECT_EQ(Propose(Asked::kQuorum), (Sent{{3, 1}}));
}

TEST_F(DeferralTest, NeitherIsAMemberWithAFullDisk) {
  Lead({2, 3});
  Ack(2, 1, /*disk_full=*/true);
  EXPECT_EQ(Propose(Asked::kQuorum), (Sent{{3, 1}}));
}

TEST_F(DeferralTest, AllGetEntriesWhileNoQuorumIsKnown) {
  Lead({2, 3});
  Ack(2, 1, /*disk_full=*/true);
  Ack(3, 1, /*disk_full=*/true);
  EXPECT_EQ(Propose(Asked::kQuorum), (Sent{{2, 1}, {3, 1}}));
}

}  // namespace
}  // namespace kdb::raft
