// The rules of leases, on a single node that is fed by hand.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "pkg/raft/memory_log_test.h"
#include "pkg/raft/raft.h"

namespace kdb::raft {
namespace {

// The node is number 1, and starts in term 1 at time 1000.
class LeaseTest : public ::testing::Test {
 protected:
  static constexpr uint32_t kPromise = 500;

  LeaseTest() {
    config_.id = 1;
    config_.lease_promise = kPromise;
    initial_.hard_state.term = 1;
    initial_.conf.voters = {1, 2, 3};
  }

  void Start() {
    log_ = MemoryLog();
    raft_ = std::make_unique<Raft>(config_, initial_, log_, Random(1));
    raft_->SetTime(1000);
  }

  Message From(NodeId from, MessageType type, Micros stamp = 0) const {
    Message m;
    m.type = type;
    m.from = from;
    m.to = 1;
    m.term = raft_->term();
    m.lease_stamp = stamp;
    return m;
  }

  // Everything is durable at once.
  Ready Take() {
    Ready r = raft_->TakeReady();
    log_.Append(r.entries);
    raft_->Persisted(r.seq);
    r.messages.insert(r.messages.end(), r.messages_after_persist.begin(),
                      r.messages_after_persist.end());
    return r;
  }

  Message Sent(MessageType type) {
    const Ready r = Take();
    const auto found = std::ranges::find(r.messages, type, &Message::type);
    if (found != r.messages.end()) return *found;
    ADD_FAILURE() << "no message of type " << static_cast<int>(type);
    return {};
  }

  void WinElection() {
    Start();
    raft_->Campaign();
    for (const MessageType type : {MessageType::kPreVoteReply, MessageType::kVoteReply}) {
      Take();
      for (NodeId id = 2; id <= 5; ++id) {
        Message grant = From(id, type);
        grant.term = 2;
        raft_->Step(grant);
      }
    }
    ASSERT_EQ(raft_->role(), Role::kLeader);
    Take();
  }

  void CommitAll() {
    for (NodeId id = 2; id <= 5; ++id) {
      Message ack = From(id, MessageType::kAppendReply);
      ack.index = log_.LastIndex();
      raft_->Step(ack);
    }
    Take();
  }

  void Lead() {
    WinElection();
    CommitAll();
  }

  void Promise(NodeId from, Micros stamp, uint32_t span = kPromise) {
    Message reply = From(from, MessageType::kHeartbeatReply, stamp);
    reply.lease_promise = span;
    raft_->Step(reply);
  }

  bool ReadsByLease(Micros now) {
    Take();
    raft_->SetTime(now);
    if (!raft_->ReadIndex(++context_).ok()) return false;
    const Ready r = Take();
    if (r.read_states.empty()) return false;
    EXPECT_TRUE(r.read_states[0].by_lease);
    EXPECT_EQ(r.read_states[0].index, raft_->commit());
    EXPECT_TRUE(r.messages.empty());
    return true;
  }

  Message AnswerHeartbeat(Micros stamp) {
    raft_->Step(From(2, MessageType::kHeartbeat, stamp));
    return Sent(MessageType::kHeartbeatReply);
  }

  bool Grants(Message request, Term term) {
    request.term = term;
    raft_->Step(std::move(request));
    return std::ranges::any_of(Take().messages, [](const Message& m) {
      return !m.reject &&
             (m.type == MessageType::kVoteReply || m.type == MessageType::kPreVoteReply);
    });
  }

  Message Forced(Micros stamp) const {
    Message m = From(3, MessageType::kVote, stamp);
    m.force = true;
    return m;
  }

  void Tick(int ticks) {
    for (int i = 0; i < ticks; ++i) raft_->Tick();
  }

  Config config_;
  Initial initial_;
  MemoryLog log_;
  std::unique_ptr<Raft> raft_;
  uint64_t context_ = 0;
};

TEST_F(LeaseTest, ItCountsFromTheHeartbeatAndKeepsAMargin) {
  Lead();
  Tick(1);
  const Micros stamp = Sent(MessageType::kHeartbeat).lease_stamp;
  EXPECT_EQ(stamp, 1000u);
  raft_->SetTime(1300);
  Promise(2, stamp);
  EXPECT_TRUE(ReadsByLease(1399));
  EXPECT_FALSE(ReadsByLease(1400));
}

TEST_F(LeaseTest, ItLastsAsLongAsTheFollowersSay) {
  initial_.conf.voters = {1, 2, 3, 4, 5};
  Lead();
  Promise(2, 1000);
  Promise(3, 0, 0);  // as an earlier release answers
  EXPECT_FALSE(ReadsByLease(1000));
  Promise(4, 1000, 100);
  EXPECT_TRUE(ReadsByLease(1079));
  EXPECT_FALSE(ReadsByLease(1080));
}

TEST_F(LeaseTest, AStampFromTheFutureOrAnEarlierTermGivesNone) {
  Lead();
  Promise(2, 1001);
  Message old = From(3, MessageType::kHeartbeatReply, 1000);
  old.term = 1;
  old.lease_promise = kPromise;
  raft_->Step(old);
  EXPECT_FALSE(ReadsByLease(1001));
}

TEST_F(LeaseTest, WithoutTheSettingANodeNeitherAsksNorPromises) {
  config_.lease_promise = 0;
  Start();
  EXPECT_EQ(AnswerHeartbeat(7).lease_promise, 0u);
  Lead();
  Tick(1);
  EXPECT_EQ(Sent(MessageType::kHeartbeat).lease_stamp, 0u);
  Promise(2, 1000);
  EXPECT_FALSE(ReadsByLease(1000));
}

TEST_F(LeaseTest, ANewLeaderCommitsFirst) {
  WinElection();
  Promise(2, 1000);
  EXPECT_FALSE(ReadsByLease(1000));
  CommitAll();
  EXPECT_TRUE(ReadsByLease(1000));
}

TEST_F(LeaseTest, AnOverdueEntryIsNotPassedOver) {
  Lead();
  ASSERT_TRUE(raft_->Propose({Payload(std::string("stalled"))}).ok());
  Promise(2, 1000);
  EXPECT_TRUE(ReadsByLease(1000));
  for (int i = 0; i < 4 * config_.election_ticks; ++i) Tick(1), Promise(2, 1000);
  EXPECT_FALSE(ReadsByLease(1000));
  CommitAll();
  EXPECT_TRUE(ReadsByLease(1000));
}

TEST_F(LeaseTest, LearnersAndMembersThatLostDataDoNotCount) {
  initial_.conf.learners = {4, 5};
  Lead();
  Promise(4, 1000);
  Promise(5, 1000);
  EXPECT_FALSE(ReadsByLease(1000));
  Promise(2, 1000);
  EXPECT_TRUE(ReadsByLease(1000));
  Message lost = From(2, MessageType::kHeartbeatReply);
  lost.hint_index = 1;
  raft_->Step(lost);
  EXPECT_FALSE(ReadsByLease(1000));
}

TEST_F(LeaseTest, AJointConfigurationNeedsBothMajorities) {
  initial_.conf = {{1, 4, 5}, {1, 2, 3}, {}, {}};
  Lead();
  Promise(4, 1000);
  Promise(5, 1000);
  EXPECT_FALSE(ReadsByLease(1000));
  Promise(2, 1000);
  EXPECT_TRUE(ReadsByLease(1000));
}

TEST_F(LeaseTest, ARemovedMembersPromiseDoesNotCount) {
  Lead();
  Promise(2, 1000);
  EXPECT_TRUE(ReadsByLease(1000));
  raft_->ApplyConfChange({{{ConfChangeKind::kRemove, 2}}, ""});
  EXPECT_FALSE(ReadsByLease(1000));
}

TEST_F(LeaseTest, ItEndsWithTheLeadership) {
  Lead();
  Promise(2, 1000);
  raft_->SetStalled(true);
  EXPECT_FALSE(ReadsByLease(1000));
}

TEST_F(LeaseTest, AfterATransferOnlyNewerPromisesCount) {
  Lead();
  Promise(2, 1000);
  ASSERT_TRUE(raft_->TransferLeader(3).ok());
  EXPECT_EQ(Sent(MessageType::kTransferTo).lease_stamp, 1000u);
  EXPECT_FALSE(ReadsByLease(1001));
  Tick(1);
  EXPECT_EQ(Sent(MessageType::kHeartbeat).lease_stamp, 0u);
  Tick(config_.election_ticks);
  ASSERT_EQ(raft_->Status().transferee, kNoNode);
  Promise(2, 1000);
  EXPECT_FALSE(ReadsByLease(1002));
  Promise(2, 1001);
  EXPECT_TRUE(ReadsByLease(1002));
}

TEST_F(LeaseTest, TicksDoNotShortenAPromise) {
  Start();
  const Message reply = AnswerHeartbeat(7);
  EXPECT_EQ(reply.lease_stamp, 7u);
  EXPECT_EQ(reply.lease_promise, kPromise);
  raft_->SetTime(1499);
  Tick(100);
  raft_->Campaign();
  EXPECT_EQ(raft_->role(), Role::kFollower);
  EXPECT_FALSE(Grants(From(3, MessageType::kPreVote), 2));
  EXPECT_FALSE(Grants(From(3, MessageType::kVote), 2));
  raft_->SetTime(1500);
  Tick(1);
  EXPECT_EQ(raft_->role(), Role::kPreCandidate);
  EXPECT_TRUE(Grants(From(3, MessageType::kVote), 2));
}

TEST_F(LeaseTest, ANewerTermDoesNotEndAPromise) {
  Start();
  AnswerHeartbeat(7);
  Message newer = From(3, MessageType::kAppendReply);
  newer.term = 2;
  raft_->Step(newer);
  ASSERT_EQ(raft_->term(), 2u);
  EXPECT_FALSE(Grants(From(3, MessageType::kVote), 2));
}

TEST_F(LeaseTest, ATransferEndsOnlyThePromisesBeforeIt) {
  Start();
  AnswerHeartbeat(7);
  AnswerHeartbeat(5);  // overtaken
  EXPECT_FALSE(Grants(Forced(6), 2));
  raft_->Step(From(2, MessageType::kTransferTo, 6));
  EXPECT_EQ(raft_->role(), Role::kFollower);
  EXPECT_TRUE(Grants(Forced(7), 2));

  Start();
  AnswerHeartbeat(7);
  raft_->Step(From(2, MessageType::kTransferTo, 7));
  EXPECT_EQ(Sent(MessageType::kVote).lease_stamp, 7u);
}

// Its clock is another one, and it may have leases off.
TEST_F(LeaseTest, ALaterLeadersTransferEndsAPromise) {
  Start();
  AnswerHeartbeat(7);
  EXPECT_TRUE(Grants(Forced(0), 3));
}

TEST_F(LeaseTest, APromiseFromBeforeTheStartHoldsAgainstEverything) {
  config_.lease_promise = 0;
  initial_.promised_until = 1500;
  Start();
  EXPECT_FALSE(Grants(From(3, MessageType::kVote), 2));
  EXPECT_FALSE(Grants(Forced(UINT64_MAX), 2));
  EXPECT_TRUE(AnswerHeartbeat(0).reject);
  raft_->SetTime(1500);
  EXPECT_FALSE(AnswerHeartbeat(0).reject);
  EXPECT_TRUE(Grants(Forced(0), 2));
}

}  // namespace
}  // namespace kdb::raft
