// One behaviour per test, named after the sections of Ongaro's thesis, on a single node that is fed
// by hand.
#include <gtest/gtest.h>

#include <memory>
#include <utility>

#include "pkg/raft/memory_log_test.h"
#include "pkg/raft/raft.h"

namespace kdb::raft {
namespace {

std::vector<Entry> MakeEntries(Index first, const std::vector<Term>& terms) {
  std::vector<Entry> out;
  for (Term t : terms) out.push_back({first++, t, EntryType::kNormal, Payload(std::string("d"))});
  return out;
}

// Node 1 of {1, 2, 3}.
class ThesisTest : public ::testing::Test {
 protected:
  // Starts with entries of `terms` and a hard state in `term`.
  void Start(Term term, const std::vector<Term>& terms, Index commit = 0, NodeId vote = kNoNode) {
    log_ = MemoryLog();
    log_.Append(MakeEntries(1, terms));
    Initial initial;
    initial.hard_state = {term, vote, commit};
    initial.conf.voters = {1, 2, 3};
    Config config;
    config.id = 1;
    raft_ = std::make_unique<Raft>(config, initial, log_, Random(1));
  }

  Message From(NodeId from, MessageType type, Term term) {
    Message m;
    m.type = type;
    m.from = from;
    m.to = 1;
    m.term = term;
    return m;
  }

  Message Append(Term term, Index index, Term log_term, std::vector<Entry> entries,
                 Index commit = 0) {
    Message m = From(2, MessageType::kAppend, term);
    m.index = index;
    m.log_term = log_term;
    m.entries = std::move(entries);
    m.commit = commit;
    return m;
  }

  Ready Take() {
    Ready r = raft_->TakeReady();
    log_.Append(r.entries);
    return r;
  }

  // Takes, persists and returns the only message of what is ready.
  Message Only() {
    Ready r = Take();
    raft_->Persisted(r.seq);
    EXPECT_EQ(r.messages.size() + r.messages_after_persist.size(), 1u);
    return r.messages.empty() ? r.messages_after_persist.at(0) : r.messages.at(0);
  }

  void Lead() {
    raft_->Campaign();
    Take();
    raft_->Step(From(2, MessageType::kPreVoteReply, raft_->term() + 1));
    Ready r = Take();
    raft_->Persisted(r.seq);
    raft_->Step(From(2, MessageType::kVoteReply, raft_->term()));
    ASSERT_EQ(raft_->role(), Role::kLeader);
  }

  bool Grants(NodeId candidate, Term term, Index last, Term last_term, MessageType type) {
    Message m = From(candidate, type, term);
    m.index = last;
    m.log_term = last_term;
    raft_->Step(m);
    return !Only().reject;
  }

  MemoryLog log_;
  std::unique_ptr<Raft> raft_;
};

TEST_F(ThesisTest, Section3_3_HigherTermMakesFollower) {
  Start(1, {});
  Lead();
  raft_->Step(From(3, MessageType::kAppendReply, 9));
  EXPECT_EQ(raft_->role(), Role::kFollower);
  EXPECT_EQ(raft_->term(), 9u);
  EXPECT_EQ(raft_->leader(), kNoNode);
}

// The other follower of a leader that died may lack its last entries, and cannot win.
TEST_F(ThesisTest, ANodeThatRefusesAPreVoteForItsLogCampaignsAtTheNextTick) {
  Start(1, {1, 1});
  EXPECT_TRUE(Grants(2, 2, 2, 1, MessageType::kPreVote));
  raft_->Tick();
  EXPECT_EQ(raft_->role(), Role::kFollower);
  EXPECT_FALSE(Grants(2, 2, 1, 1, MessageType::kPreVote));
  raft_->Tick();
  EXPECT_EQ(raft_->role(), Role::kPreCandidate);
}

TEST_F(ThesisTest, Section3_3_LowerTermIsAnsweredWithTheNewer) {
  Start(5, {});
  raft_->Step(Append(4, 0, 0, MakeEntries(1, {4})));
  Message reply = Only();
  EXPECT_TRUE(reply.reject);
  EXPECT_EQ(reply.term, 5u);
  EXPECT_EQ(log_.LastIndex(), 0u);
}

TEST_F(ThesisTest, ATermThatNoGroupReachesIsIgnored) {
  Start(5, {1});
  for (Term term : {~Term{0}, ~Term{0} - 1, Term{1} << 40}) {
    for (MessageType type : {MessageType::kHeartbeat, MessageType::kVote, MessageType::kVoteReply,
                             MessageType::kPreVote, MessageType::kAppendReply}) {
      raft_->Step(From(2, type, term));
      EXPECT_FALSE(raft_->HasReady());
    }
  }
  EXPECT_EQ(raft_->term(), 5u);
  raft_->Step(From(2, MessageType::kHeartbeat, 1'000'000));  // it was away for long
  EXPECT_EQ(raft_->term(), 1'000'000u);
}

TEST_F(ThesisTest, Section3_4_OneVotePerTerm) {
  Start(1, {});
  EXPECT_TRUE(Grants(2, 2, 0, 0, MessageType::kVote));
  EXPECT_TRUE(Grants(2, 2, 0, 0, MessageType::kVote));
  EXPECT_FALSE(Grants(3, 2, 0, 0, MessageType::kVote));
  EXPECT_TRUE(Grants(3, 3, 0, 0, MessageType::kVote));
}

TEST_F(ThesisTest, Section3_4_VoteSurvivesARestart) {
  Start(2, {}, 0, 2);
  EXPECT_FALSE(Grants(3, 2, 0, 0, MessageType::kVote));
}

TEST_F(ThesisTest, Section3_4_TimeoutsAreRandom) {
  std::vector<int> ticks;
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    Config config;
    config.id = 1;
    MemoryLog log;
    Initial initial;
    initial.conf.voters = {1, 2, 3};
    Raft raft(config, initial, log, Random(seed));
    int n = 0;
    for (; raft.role() == Role::kFollower; ++n) raft.Tick();
    ticks.push_back(n);
  }
  auto [least, most] = std::minmax_element(ticks.begin(), ticks.end());
  EXPECT_EQ(*least, 10);
  EXPECT_EQ(*most, 19);
}

TEST_F(ThesisTest, Section3_5_AppendNeedsTheEntryBefore) {
  Start(1, {1, 1});
  raft_->Step(Append(1, 5, 1, MakeEntries(6, {1})));
  Message reply = Only();
  EXPECT_TRUE(reply.reject);
  EXPECT_EQ(reply.index, 5u);
  EXPECT_EQ(reply.hint_index, 2u);
  EXPECT_EQ(reply.hint_term, 1u);
}

// A driver sends the acknowledgement and calls Persisted only afterwards: the leader's next
// heartbeat may come between.
TEST_F(ThesisTest, AnAcknowledgementBeforePersistedIsNotALoss) {
  Start(1, {1, 1});
  raft_->Step(Append(1, 2, 1, MakeEntries(3, {1})));
  Ready write = Take();
  EXPECT_EQ(write.messages_after_persist.at(0).index, 3u);
  Message heartbeat = From(2, MessageType::kHeartbeat, 1);
  heartbeat.hint_index = 3;
  raft_->Step(heartbeat);
  Ready answer = Take();
  EXPECT_GE(answer.messages.at(0).index, heartbeat.hint_index);
}

TEST_F(ThesisTest, AFollowerKnowsWhatItHasLost) {
  Start(1, {1, 1});
  Message heartbeat = From(2, MessageType::kHeartbeat, 1);
  heartbeat.hint_index = 2;
  raft_->Step(heartbeat);
  EXPECT_EQ(raft_->lost(), 0u);
  heartbeat.hint_index = 4;
  raft_->Step(heartbeat);
  EXPECT_EQ(raft_->lost(), 4u);
  EXPECT_EQ(Take().messages.back().index, 2u);  // and says so
  // What comes later does not bring it back.
  raft_->Step(Append(1, 2, 1, MakeEntries(3, {1, 1})));
  raft_->Step(heartbeat);
  EXPECT_EQ(raft_->lost(), 4u);
}

TEST_F(ThesisTest, Section3_6_ALeaderThatCommittedOtherEntriesIsFoundOut) {
  Start(1, {1, 1, 1, 1}, 4);
  raft_->Step(Append(2, 2, 1, MakeEntries(3, {2, 2, 2}), 5));
  EXPECT_EQ(raft_->contradicted(), 3u);
  const Ready r = Take();
  EXPECT_TRUE(r.entries.empty() && r.messages.empty() && r.messages_after_persist.empty());
}

TEST_F(ThesisTest, Section3_6_TheEntryBeforeAnAppendCanContradict) {
  for (const Index before : {3, 4}) {
    Start(1, {1, 1, 1, 1}, 4);
    raft_->Step(Append(2, before, 2, {}, 5));
    EXPECT_EQ(raft_->contradicted(), before);
  }
}

TEST_F(ThesisTest, Section3_6_ASnapshotCanContradict) {
  Start(1, {1, 1, 1, 1}, 4);
  Message snapshot = From(2, MessageType::kSnapshot, 2);
  snapshot.snapshot = {.index = 3, .term = 2};
  raft_->Step(snapshot);
  EXPECT_EQ(raft_->contradicted(), 3u);
}

// Entry 3 was committed in term 4, and the node lost that term in a crash.
TEST_F(ThesisTest, Section3_6_ADeposedLeaderProvesNoLoss) {
  Start(2, {1, 1, 2}, 3);
  raft_->Step(Append(3, 2, 1, MakeEntries(3, {3}), 2));
  EXPECT_EQ(raft_->contradicted(), 0u);
  EXPECT_TRUE(Take().messages_after_persist.empty());
}

TEST_F(ThesisTest, Section3_6_ADelayedAppendDoesNotContradict) {
  Start(2, {1, 1, 2, 2}, 4);
  raft_->Step(Append(2, 1, 1, MakeEntries(2, {1, 2}), 3));
  EXPECT_EQ(raft_->contradicted(), 0u);
  EXPECT_EQ(Only().index, 4u);
}

TEST_F(ThesisTest, Section3_5_ConflictReplacesTheTail) {
  Start(3, {1, 1, 2, 2, 2});
  raft_->Step(Append(3, 2, 1, MakeEntries(3, {3})));
  EXPECT_EQ(Only().index, 3u);
  EXPECT_EQ(log_.LastIndex(), 3u);
  EXPECT_EQ(log_.TermAt(3), 3u);
}

// A delayed append must not cut what came after it.
TEST_F(ThesisTest, Section3_5_ShorterAppendKeepsTheTail) {
  Start(1, {1, 1, 1, 1});
  raft_->Step(Append(1, 1, 1, MakeEntries(2, {1})));
  EXPECT_EQ(Only().index, 2u);
  EXPECT_EQ(raft_->Status().last_index, 4u);
}

TEST_F(ThesisTest, Section3_5_CommitIsBoundedByTheMatch) {
  Start(2, {1, 1, 1, 1});
  raft_->Step(Append(2, 1, 1, MakeEntries(2, {1}), 4));
  EXPECT_EQ(raft_->Status().commit, 2u);
}

TEST_F(ThesisTest, Section3_5_MalformedAppendsAreIgnored) {
  Start(2, {1, 1});
  raft_->Step(Append(2, 2, 1, MakeEntries(4, {2})));
  raft_->Step(Append(2, 2, 1, MakeEntries(3, {2, 1})));
  raft_->Step(Append(2, 2, 1, MakeEntries(3, {7})));
  Ready r = Take();
  EXPECT_TRUE(r.entries.empty() && r.messages_after_persist.empty());
}

TEST_F(ThesisTest, Section3_6_1_VotesOnlyForUpToDateLogs) {
  Start(3, {1, 2, 2});
  EXPECT_FALSE(Grants(2, 4, 9, 1, MessageType::kVote));
  EXPECT_FALSE(Grants(2, 5, 2, 2, MessageType::kVote));
  EXPECT_TRUE(Grants(2, 6, 3, 2, MessageType::kVote));
  EXPECT_TRUE(Grants(3, 7, 1, 3, MessageType::kVote));
}

TEST_F(ThesisTest, Section3_6_2_EarlierTermsCommitWithTheOwn) {
  Start(1, {1, 1});
  Lead();
  Message ack = From(2, MessageType::kAppendReply, raft_->term());
  raft_->Persisted(Take().seq);
  ack.index = 2;
  raft_->Step(ack);
  EXPECT_EQ(raft_->Status().commit, 0u);
  ack.index = 3;
  raft_->Step(ack);
  EXPECT_EQ(raft_->Status().commit, 3u);
}

TEST_F(ThesisTest, Section3_10_ACordonedLeaderGivesClientsTimeBetweenItsTries) {
  Start(1, {});
  Lead();
  raft_->Persisted(Take().seq);
  Message match = From(2, MessageType::kAppendReply, raft_->term());
  match.index = log_.LastIndex();
  raft_->Step(match);
  raft_->SetCordoned(true);
  // Node 2 is well, and does not take over. The default election timeout is 10 ticks.
  int handing_over = 0;
  for (int tick = 0; tick < 10 * kHandOverPause; ++tick) {
    raft_->Tick();
    raft_->Step(From(2, MessageType::kHeartbeatReply, raft_->term()));
    if (raft_->Status().transferee != kNoNode) ++handing_over;
  }
  EXPECT_EQ(handing_over, 10);
  raft_->Tick();
  EXPECT_EQ(raft_->Status().transferee, 2u);
}

TEST_F(ThesisTest, Section3_10_TransferSkipsPreVoteAndStickiness) {
  Start(1, {1});
  raft_->Step(Append(1, 1, 1, {}));
  Take();
  raft_->Step(From(2, MessageType::kTransferTo, 1));
  EXPECT_EQ(raft_->role(), Role::kCandidate);
  Ready r = Take();
  ASSERT_EQ(r.messages_after_persist.size(), 2u);
  EXPECT_TRUE(r.messages_after_persist[0].force);
}

TEST_F(ThesisTest, Section4_1_ChangesWaitForACommitOfTheTerm) {
  Start(1, {1}, 1);
  Take();
  raft_->Applied(1);
  Lead();
  Message ack = From(2, MessageType::kAppendReply, raft_->term());
  ack.index = 2;
  ConfChange change{{{ConfChangeKind::kAddLearner, 4}}, ""};
  EXPECT_EQ(raft_->ProposeConfChange(change).status().message(),
            "nothing of this term has committed yet");
  raft_->Persisted(Take().seq);
  raft_->Step(ack);
  EXPECT_TRUE(raft_->ProposeConfChange(change).ok());
}

TEST_F(ThesisTest, Section4_2_3_LeaseIgnoresCandidates) {
  Start(1, {1});
  raft_->Step(Append(1, 1, 1, {}));
  Take();
  Message vote = From(3, MessageType::kVote, 5);
  vote.index = vote.log_term = 9;
  raft_->Step(vote);
  EXPECT_EQ(raft_->term(), 1u);
  EXPECT_FALSE(raft_->HasReady());
  vote.force = true;
  raft_->Step(vote);
  EXPECT_EQ(raft_->term(), 5u);
  EXPECT_FALSE(Only().reject);
}

TEST_F(ThesisTest, Section5_1_SnapshotWithinTheLogIsRefused) {
  Start(1, {1, 1, 1, 1, 1}, 1);
  auto announce = [&](Index index, Term term) {
    Message m = From(2, MessageType::kSnapshot, 2);
    m.snapshot = {index, term};
    raft_->Step(m);
    return Take();
  };
  EXPECT_TRUE(announce(3, 2).snapshot.has_value());  // another entry: the tail is void
  EXPECT_TRUE(announce(9, 1).snapshot.has_value());
  EXPECT_FALSE(announce(1, 1).snapshot.has_value());  // committed
  // What is behind it may have been acknowledged; what it covers is committed.
  Ready r = announce(3, 1);
  EXPECT_FALSE(r.snapshot.has_value());
  EXPECT_EQ(raft_->Status().commit, 3u);
  ASSERT_EQ(r.messages_after_persist.size(), 1u);
  EXPECT_EQ(r.messages_after_persist[0].index, 3u);
}

TEST_F(ThesisTest, Section9_6_PreVoteChangesNoTerm) {
  Start(1, {1});
  EXPECT_TRUE(Grants(2, 2, 1, 1, MessageType::kPreVote));
  EXPECT_TRUE(Grants(3, 2, 1, 1, MessageType::kPreVote));
  EXPECT_FALSE(Grants(3, 2, 0, 0, MessageType::kPreVote));
  EXPECT_EQ(raft_->term(), 1u);
  EXPECT_FALSE(raft_->HasReady());
}

TEST_F(ThesisTest, Section10_2_1_LateNoticesDoNotCoverReplacedEntries) {
  Start(1, {});
  raft_->Step(Append(1, 0, 0, MakeEntries(1, {1, 1, 1})));
  Ready first = Take();
  Message replace = Append(2, 1, 1, MakeEntries(2, {2, 2}), 3);
  replace.from = 3;
  raft_->Step(replace);
  Ready second = Take();
  raft_->Persisted(first.seq);
  EXPECT_EQ(raft_->Status().persisted, 1u);
  EXPECT_EQ(Take().committed.size(), 1u);
  raft_->Persisted(second.seq);
  EXPECT_EQ(raft_->Status().persisted, 3u);
  EXPECT_EQ(Take().committed.size(), 2u);
}

// Each read round brings an answer, too.
TEST_F(ThesisTest, Section10_2_2_AStuckFollowerIsNotSentTheSameAtEveryAnswer) {
  Start(1, {});
  Lead();
  Take();
  Message answer = From(3, MessageType::kHeartbeatReply, raft_->term());
  auto appends_after = [&](int answers) {
    int appends = 0;
    for (; answers > 0; --answers) {
      raft_->Step(answer);
      const Ready r = Take();
      for (const Message& m : r.messages) {
        appends += m.to == answer.from && m.type == MessageType::kAppend;
      }
    }
    return appends;
  };
  EXPECT_EQ(appends_after(10), 0);
  raft_->Tick();
  EXPECT_EQ(appends_after(10), 1);
  // Two election timeouts of 10 ticks.
  answer.disk_full = true;
  int appends = appends_after(1);
  for (int tick = 0; tick < 20; ++tick) {
    raft_->Tick();
    appends += appends_after(1);
  }
  EXPECT_EQ(appends, 2);
}

TEST_F(ThesisTest, Section10_2_1_NothingIsPromisedBeforeItIsDurable) {
  Start(1, {});
  raft_->Step(Append(1, 0, 0, MakeEntries(1, {1})));
  Ready r = Take();
  EXPECT_TRUE(r.messages.empty());
  ASSERT_EQ(r.messages_after_persist.size(), 1u);
  EXPECT_TRUE(r.must_sync);
}

}  // namespace
}  // namespace kdb::raft
