#include "pkg/raftnode/log_writer.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/raftnode/fakes_test.h"

namespace kdb::raftnode {
namespace {

using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class LogWriterTest : public ::testing::Test {
 protected:
  LogWriterTest()
      : metrics_(registry_),
        role_(executor_),
        sender_(transport_, clock_),
        writer_(log_, role_, sender_, events_, clock_, metrics_) {}

  WriteRequest Write(raft::Index first, raft::Index last, raft::Term term) {
    WriteRequest request;
    request.seq = ++seq_;
    request.must_sync = true;
    request.entries = MakeEntries(first, last, term);
    request.messages.push_back(MakeMessage(raft::MessageType::kAppendReply, 2));
    return request;
  }
  WriteRequest Commit(raft::Index index) {
    WriteRequest request;
    request.seq = ++seq_;
    request.hard_state = raft::HardState{1, 1, index};
    return request;
  }
  // What the driver does at its next turn.
  void Persist() {
    executor_.RunReady();
    writer_.Persisted(writer_.durable_seq());
  }

  obs::Registry registry_;
  NodeMetrics metrics_;
  ManualClock clock_;
  ManualExecutor executor_;
  GatedExecutor role_;
  RecordingTransport transport_;
  PeerSender sender_;
  RecordingWal log_;
  RecordingEvents events_;
  LogWriter writer_;
  uint64_t seq_ = 0;
};

TEST_F(LogWriterTest, MessagesLeaveAfterTheSync) {
  EXPECT_FALSE(writer_.Submit(Write(1, 2, 1)));
  EXPECT_THAT(transport_.sent, IsEmpty());
  EXPECT_EQ(writer_.durable_seq(), 0);
  executor_.RunReady();
  EXPECT_THAT(log_.calls, ElementsAre("append 1@1 2@1", "sync"));
  EXPECT_EQ(writer_.durable_seq(), 1);
  ASSERT_THAT(transport_.sent, SizeIs(1));
  EXPECT_EQ(transport_.sent[0].wall_ms, 1234);
}

TEST_F(LogWriterTest, NothingLeavesWhenTheLogFails) {
  writer_.Submit(Write(1, 1, 1));
  log_.error = absl::DataLossError("EIO");
  executor_.RunReady();
  EXPECT_THAT(transport_.sent, IsEmpty());
  EXPECT_EQ(writer_.durable_seq(), 0);
  EXPECT_THAT(events_.failed.ToString(), HasSubstr("writing the log: EIO"));
  log_.error = absl::OkStatus();
  writer_.Submit(Write(2, 2, 1));
  executor_.RunReady();
  writer_.MarkCleanly();
  EXPECT_THAT(log_.calls, SizeIs(1));  // never touched again
}

TEST_F(LogWriterTest, WhatWaitsGoesInOneWrite) {
  writer_.Submit(Write(1, 2, 1));
  writer_.Submit(Write(3, 3, 1));
  writer_.Submit(Commit(2));
  EXPECT_EQ(executor_.Backlog(), 1);
  executor_.RunReady();
  EXPECT_THAT(log_.calls, ElementsAre("append 1@1 2@1 3@1 commit=2", "sync"));
  EXPECT_EQ(writer_.durable_seq(), 3);
  EXPECT_THAT(transport_.sent, SizeIs(1));  // the last answer says it all
}

TEST_F(LogWriterTest, OnlyWhoWaitsForAWriteIsWokenUp) {
  writer_.Submit(Write(1, 1, 1));
  Persist();
  EXPECT_EQ(events_.persisted, 0);
  writer_.Submit(Write(2, 2, 1));
  writer_.Await();
  writer_.Submit(Write(3, 3, 1));
  EXPECT_EQ(events_.persisted, 0);
  Persist();
  EXPECT_EQ(events_.persisted, 1);
  writer_.Await();  // nothing is under way
  writer_.Submit(Write(4, 4, 1));
  Persist();
  EXPECT_EQ(events_.persisted, 1);
}

TEST_F(LogWriterTest, AWriteThatEndsBeforeItIsAwaitedIsReportedOnce) {
  writer_.Submit(Write(1, 1, 1));
  executor_.RunReady();
  writer_.Await();
  EXPECT_EQ(events_.persisted, 1);
  writer_.Submit(Write(2, 2, 1));
  Persist();
  EXPECT_EQ(events_.persisted, 1);
}

TEST_F(LogWriterTest, SupersededEntriesAreNotWritten) {
  writer_.Submit(Write(1, 5, 1));
  writer_.Submit(Write(3, 4, 2));
  executor_.RunReady();
  EXPECT_THAT(log_.calls, ElementsAre("append 1@1 2@1 3@2 4@2", "sync"));
}

TEST_F(LogWriterTest, WholeBatchMayBeSuperseded) {
  writer_.Submit(Write(1, 5, 1));
  executor_.RunReady();
  writer_.Submit(Write(6, 7, 1));
  writer_.Submit(Write(4, 4, 2));
  executor_.RunReady();
  EXPECT_EQ(log_.calls[2], "append 4@2");
}

TEST_F(LogWriterTest, CommitAloneWaitsForTheNextWrite) {
  EXPECT_TRUE(writer_.Submit(Commit(7)));
  EXPECT_EQ(executor_.Backlog(), 0);
  writer_.Submit(Write(8, 8, 1));
  Persist();
  EXPECT_THAT(log_.calls, ElementsAre("append 8@1 commit=7", "sync"));
}

TEST_F(LogWriterTest, CommitAloneGoesWithTheMark) {
  writer_.Submit(Write(1, 1, 1));
  Persist();
  EXPECT_TRUE(writer_.Submit(Commit(1)));
  clock_.now += milliseconds(10);
  ASSERT_TRUE(executor_.FireTimer());
  EXPECT_THAT(log_.calls, ElementsAre("append 1@1", "sync", "append commit=1", "mark"));
}

TEST_F(LogWriterTest, CommitThatFoundNoRoomGoesWithTheNextWrite) {
  writer_.Submit(Write(1, 1, 1));
  Persist();
  EXPECT_TRUE(writer_.Submit(Commit(1)));
  log_.no_room = absl::ResourceExhaustedError("no space");
  clock_.now += milliseconds(10);
  ASSERT_TRUE(executor_.FireTimer());
  EXPECT_EQ(log_.calls.back(), "append commit=1");
  log_.no_room = absl::OkStatus();
  log_.calls.clear();
  writer_.Submit(Write(2, 2, 1));
  writer_.Submit(Write(3, 3, 1));
  Persist();
  writer_.Submit(Write(4, 4, 1));
  Persist();
  EXPECT_THAT(log_.calls, ElementsAre("append 2@1 3@1 commit=1", "sync", "append 4@1", "sync"));
}

TEST_F(LogWriterTest, RequestWithoutWriteStillWaitsItsTurn) {
  writer_.Submit(Write(1, 1, 1));
  WriteRequest answer;
  answer.seq = ++seq_;
  answer.messages.push_back(MakeMessage(raft::MessageType::kAppendReply, 3));
  EXPECT_FALSE(writer_.Submit(std::move(answer)));
  EXPECT_THAT(transport_.sent, IsEmpty());
  Persist();
  EXPECT_THAT(transport_.sent, SizeIs(2));
  EXPECT_EQ(writer_.durable_seq(), 2);
}

// A leader asks a follower that is stuck again and again.
TEST_F(LogWriterTest, AnswersDoNotPileUpWhileTheDiskIsFull) {
  log_.no_room = absl::ResourceExhaustedError("no space");
  writer_.Submit(Write(1, 9, 1));
  executor_.RunReady();
  auto answer = [this](raft::MessageType type, raft::NodeId to, raft::Term term,
                       raft::Index index) {
    WriteRequest request;
    request.seq = ++seq_;
    request.messages.push_back(MakeMessage(type, to));
    request.messages.back().term = term;
    request.messages.back().index = index;
    writer_.Submit(std::move(request));
  };
  for (raft::Term term : {1, 2}) {
    for (raft::Index index : {7, 9, 8}) answer(raft::MessageType::kAppendReply, 2, term, index);
  }
  answer(raft::MessageType::kVoteReply, 2, 3, 0);
  answer(raft::MessageType::kAppendReply, 3, 4, 5);
  answer(raft::MessageType::kAppendReply, 3, 5, 4);
  log_.no_room = absl::OkStatus();
  ASSERT_TRUE(executor_.FireTimer());
  std::vector<std::string> sent;
  for (const raft::Message& m : transport_.sent) {
    sent.push_back(fmt::format("{} to {} in {}: {}",
                               m.type == raft::MessageType::kVoteReply ? "vote" : "has", m.to,
                               m.term, m.index));
  }
  EXPECT_THAT(sent, ElementsAre("has to 2 in 0: 0",  // of the write itself
                                "has to 2 in 2: 9", "vote to 2 in 3: 0", "has to 3 in 5: 4"));
}

TEST_F(LogWriterTest, VoteIsSyncedWithoutEntries) {
  WriteRequest vote = Commit(0);
  vote.must_sync = true;
  EXPECT_FALSE(writer_.Submit(std::move(vote)));
  Persist();
  EXPECT_THAT(log_.calls, ElementsAre("append commit=0", "sync"));
}

TEST_F(LogWriterTest, MarksOnlyAfterIdleness) {
  writer_.Submit(Write(1, 1, 1));
  Persist();
  clock_.now += milliseconds(4);
  executor_.FireTimer();  // too early
  EXPECT_THAT(log_.calls, SizeIs(2));
  clock_.now += milliseconds(6);
  executor_.FireTimer();
  EXPECT_THAT(log_.calls, ElementsAre("append 1@1", "sync", "mark"));
  EXPECT_FALSE(executor_.FireTimer());
}

TEST_F(LogWriterTest, AStreamOfWritesGetsOneMarkAtItsEnd) {
  writer_.Submit(Write(1, 1, 1));
  Persist();
  for (raft::Index index = 2; index <= 4; ++index) {
    writer_.Submit(Write(index, index, 1));
    Persist();
    clock_.now += LogWriter::kMarkAfterInStream - milliseconds(1);
    EXPECT_EQ(executor_.timers(), 1);  // one, however many writes
    executor_.FireTimer();
  }
  EXPECT_THAT(log_.calls, SizeIs(8));
  clock_.now += milliseconds(1);
  executor_.FireTimer();
  EXPECT_EQ(log_.calls.back(), "mark");

  writer_.Submit(Write(5, 5, 1));
  Persist();
  clock_.now += LogWriter::kMarkAfter;
  executor_.FireTimer();
  EXPECT_EQ(log_.calls.back(), "mark") << "a write after a pause is marked soon";
}

TEST_F(LogWriterTest, WaitingSinceTellsOfAStall) {
  EXPECT_EQ(writer_.WaitingSince(), std::nullopt);
  clock_.now = milliseconds(100);
  writer_.Submit(Write(1, 1, 1));
  clock_.now = milliseconds(500);
  writer_.Submit(Write(2, 2, 1));
  EXPECT_EQ(writer_.WaitingSince(), milliseconds(100));
  writer_.Persisted(1);  // progress, although more waits
  EXPECT_EQ(writer_.WaitingSince(), milliseconds(500));
  writer_.Persisted(2);
  EXPECT_EQ(writer_.WaitingSince(), std::nullopt);
}

TEST_F(LogWriterTest, ASyncCountsWithoutIdleTimeOrTheTimeForItsBytes) {
  clock_.now = milliseconds(5000);
  WriteRequest large = Write(1, 1, 1);
  large.entries[0].data = Payload(std::string(LogWriter::kSlowestDisk - raft::kEntryOverhead, 'x'));
  writer_.Submit(std::move(large));
  clock_.now = milliseconds(6300);
  Persist();
  EXPECT_EQ(writer_.TakeLongestSync(), milliseconds(300));
  EXPECT_EQ(writer_.TakeLongestSync(), std::nullopt);
}

TEST_F(LogWriterTest, LargeWritesMayTakeLonger) {
  writer_.Submit(Write(1, 1, 1));
  EXPECT_LT(writer_.WriteTime(), milliseconds(1));
  WriteRequest large = Write(2, 2, 1);
  large.entries[0].data = Payload(std::string(2 * LogWriter::kSlowestDisk, 'x'));
  writer_.Submit(std::move(large));
  EXPECT_LT(writer_.WriteTime(), milliseconds(1));  // the first alone is being written
  writer_.Persisted(1);
  EXPECT_GE(writer_.WriteTime(), std::chrono::seconds(2));
  writer_.Persisted(2);
  EXPECT_EQ(writer_.WriteTime(), milliseconds(0));
}

TEST_F(LogWriterTest, FullDiskIsTriedAgainUntilThereIsRoom) {
  log_.error = absl::ResourceExhaustedError("no space");
  writer_.Submit(Write(1, 2, 1));
  executor_.RunReady();
  EXPECT_THAT(events_.troubles[Trouble::kLogDiskFull], HasSubstr("no space"));
  writer_.Submit(Write(3, 3, 1));
  executor_.RunReady();
  executor_.FireTimer();
  EXPECT_THAT(log_.calls, ElementsAre("append 1@1 2@1", "append 1@1 2@1"));
  EXPECT_THAT(transport_.sent, IsEmpty());
  EXPECT_TRUE(events_.failed.ok());
  log_.error = absl::OkStatus();
  executor_.FireTimer();
  EXPECT_THAT(events_.troubles[Trouble::kLogDiskFull], IsEmpty());
  EXPECT_EQ(log_.calls.back(), "sync");
  EXPECT_EQ(writer_.durable_seq(), 2);
  EXPECT_EQ(log_.last_index(), 3);
}

TEST_F(LogWriterTest, ALackOfDescriptorsPasses) {
  log_.error = absl::UnavailableError("too many open files");
  writer_.Submit(Write(1, 2, 1));
  executor_.RunReady();
  EXPECT_TRUE(events_.failed.ok()) << events_.failed;
  log_.error = absl::OkStatus();
  executor_.FireTimer();
  EXPECT_EQ(writer_.durable_seq(), 1);
}

TEST_F(LogWriterTest, CutMakesRoomForTheWriteThatWaitsForIt) {
  writer_.Submit(Write(1, 9, 1));
  Persist();
  clock_.now += milliseconds(10);
  executor_.FireTimer();  // the mark
  log_.calls.clear();
  log_.no_room = absl::ResourceExhaustedError("no space");
  writer_.Submit(Write(10, 10, 1));
  executor_.RunReady();
  writer_.CutPrefix(4);
  executor_.FireTimer();
  EXPECT_THAT(log_.calls, ElementsAre("append 10@1", "cut 4", "append 10@1", "sync"));
  EXPECT_THAT(events_.troubles[Trouble::kLogDiskFull], IsEmpty());
  EXPECT_EQ(writer_.durable_seq(), 2);
}

TEST_F(LogWriterTest, FailedCutEndsTheRetries) {
  log_.no_room = absl::ResourceExhaustedError("no space");
  writer_.Submit(Write(1, 1, 1));
  executor_.RunReady();
  log_.error = absl::DataLossError("EIO");
  writer_.CutPrefix(1);
  executor_.FireTimer();
  EXPECT_THAT(events_.failed.ToString(), HasSubstr("cutting the log: EIO"));
  EXPECT_THAT(log_.calls, ElementsAre("append 1@1", "cut 1"));
  EXPECT_FALSE(executor_.FireTimer());
  EXPECT_EQ(writer_.durable_seq(), 0);
}

TEST_F(LogWriterTest, CutComesAfterTheWrite) {
  writer_.Submit(Write(1, 9, 1));
  writer_.CutPrefix(4);
  executor_.RunReady();
  EXPECT_THAT(log_.calls, ElementsAre(HasSubstr("append"), "sync", "cut 4"));
}

TEST_F(LogWriterTest, WritesComeBetweenTheCutsOfALongLog) {
  writer_.Submit(Write(1, 9, 1));
  Persist();
  log_.calls.clear();
  log_.segments = 3;
  log_.during_cut = [this] {
    if (log_.last_index() == 9) writer_.Submit(Write(10, 10, 1));
  };
  writer_.CutPrefix(9);
  executor_.RunReady();
  EXPECT_THAT(log_.calls, ElementsAre("cut 9", "append 10@1", "sync", "cut 9", "cut 9"));
  EXPECT_EQ(metrics_.log_bytes.Value(), 100);
}

TEST_F(LogWriterTest, ItsSizeIsKnownFromTheFirstWriteOn) {
  writer_.Submit(Write(1, 1, 1));
  executor_.RunReady();
  EXPECT_EQ(metrics_.log_bytes.Value(), 100);
}

}  // namespace
}  // namespace kdb::raftnode
