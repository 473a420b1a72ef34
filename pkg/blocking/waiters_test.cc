// Clients that are blocked on lists and sorted sets.
#include "pkg/blocking/waiters_fixture_test.h"

namespace kdb::blocking {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;
using ::testing::StartsWith;

TEST_F(WaitersTest, AClientThatFindsAnElementRegistersNothing) {
  Block(1, "blpop q 0");
  Answer(kJob);
  EXPECT_THAT(replies_, ElementsAre(Pair(1, kJob)));
  EXPECT_EQ(interests_, 0);
  EXPECT_EQ(waiters_.blocked(), 0u);
}

TEST_F(WaitersTest, TriesAgainWhenItsKeyIsRegisteredAndThenOnlyOnASignal) {
  Block(1, "blpop q 0");
  Answer(kNull);
  EXPECT_THAT(Sent(), IsEmpty());
  Confirm();
  Answer(kNull);
  Pass(seconds(3600));
  Signal("other");
  EXPECT_THAT(Sent(), IsEmpty());
  EXPECT_EQ(waiters_.blocked(), 1u);
  Signal("q");
  Answer(kJob);
  EXPECT_THAT(replies_, ElementsAre(Pair(1, kJob)));
}

TEST_F(WaitersTest, ADeadlineThatPassesDuringOtherWorkStillEndsItsClient) {
  using std::chrono::milliseconds;
  const std::vector<std::string_view> args = {"blpop", "q", "1"};
  waiters_.Block(
      1, std::make_shared<Request>(*redis::FindCommand("blpop"), args, resp::Version::kResp2),
      [this](const std::string&, Clock::Duration) { clock_.now += milliseconds(5); });
  executor_.RunReady();
  Sleep(2, "blpop q 1.002");
  Pass(seconds(1));
  clock_.now += milliseconds(1);
  Block(3, "blpop other 0");
  for (int task = 0; task < 20 && executor_.timers() > 0; ++task) {
    clock_.now += milliseconds(1);
    executor_.FireTimer();
  }
  EXPECT_THAT(replies_, ElementsAre(Pair(2, kNull)));
}

TEST_F(WaitersTest, TheOldestGoFirstInBatchesThatDouble) {
  for (uint64_t client = 1; client <= 9; ++client)
    Sleep(client, "blpop q " + std::to_string(client));
  Signal("q");
  EXPECT_THAT(Sent(), ElementsAre("blpop q 1"));
  Answer(kJob);
  EXPECT_THAT(Sent(), ElementsAre("blpop q 2", "blpop q 3"));
  Answer(kJob);
  Answer(kJob);
  EXPECT_EQ(Sent().size(), 4u);
  for (int i = 0; i < 4; ++i) Answer(kNull);
  EXPECT_THAT(Sent(), IsEmpty());
}

TEST_F(WaitersTest, ANewcomerWaitsForARunningTurn) {
  Sleep(1, "blpop q 1");
  Sleep(2, "blpop q 2");
  Signal("q");
  Block(3, "blpop q r 3");
  EXPECT_THAT(Sent(), ElementsAre("blpop q 1"));
  Answer(kNull);
  EXPECT_THAT(Sent(), ElementsAre("blpop q r 3"));
}

TEST_F(WaitersTest, ASignalDuringATryIsNotLost) {
  Sleep(1, "blpop q 0");
  Signal("q");
  Signal("q");
  Answer(kNull);
  EXPECT_THAT(Sent(), ElementsAre("blpop q 0"));
}

TEST_F(WaitersTest, EveryKeyIsTriedAfterAGapOrANewLeader) {
  Sleep(1, "blpop q 0");
  Sleep(2, "bzpopmin z 0");
  for (const pubsub::Happening& happening :
       {pubsub::Happening(pubsub::Gap()), pubsub::Happening(pubsub::Listening())}) {
    Happen(happening);
    EXPECT_EQ(Sent().size(), 2u);
    AnswerAll(kNull);
  }
}

TEST_F(WaitersTest, ATimeoutWaitsForTheTryUnderWay) {
  Sleep(1, "blpop q 1.5");
  Sleep(2, "blpop q 1.5");
  Pass(seconds(1));
  Signal("q");
  EXPECT_THAT(replies_, IsEmpty());
  Pass(seconds(1));
  EXPECT_THAT(replies_, ElementsAre(Pair(2, kNull)));
  Answer(kJob);
  EXPECT_EQ(replies_[1], kJob);
}

TEST_F(WaitersTest, KeepsTryingAfterATimeoutOfTheGroupButPassesOnUnknown) {
  Block(1, "blpop q 0");
  Answer("-TIMEOUT no leader\r\n");
  Pass(seconds(1));
  EXPECT_THAT(replies_, IsEmpty());
  Answer("-UNKNOWN no answer\r\n");
  EXPECT_THAT(replies_[1], StartsWith("-UNKNOWN"));
}

TEST_F(WaitersTest, KeepsTryingThroughARescue) {
  Sleep(1, "blpop q 0");
  Happen(pubsub::Gap());
  for (int i = 0; i < 3; ++i) {
    Answer("-CLUSTERDOWN shard group 1 is in quorum-loss recovery\r\n");
    EXPECT_THAT(Sent(), IsEmpty());
    Pass(seconds(1));
  }
  EXPECT_THAT(replies_, IsEmpty());
  Answer(kJob);
  EXPECT_EQ(replies_[1], kJob);
}

TEST_F(WaitersTest, NullNeedsATryThatFoundNothing) {
  Block(1, "blpop q 1");
  Pass(seconds(10));
  Answer("-TIMEOUT no leader\r\n");
  EXPECT_THAT(replies_[1], StartsWith("-TIMEOUT"));
}

TEST_F(WaitersTest, TriesKeysOfSeveralGroupsInOrder) {
  Block(1, "blmpop 0 4 a b far c LEFT");
  for (const std::string keys : {"2 a b", "1 far", "1 c"}) {
    EXPECT_THAT(Sent(), ElementsAre("blmpop 0 " + keys + " LEFT"));
    Answer(kNull);
  }
  EXPECT_THAT(Sent(), IsEmpty());
}

TEST_F(WaitersTest, APopThatCannotBlockIsOneOpUnlessTheGroupsRefuseThat) {
  Block(1, "lmpop 4 a b far c LEFT");
  EXPECT_THAT(Sent(), ElementsAre("lmpop 4 a b far c LEFT"));
  Answer("-CROSSSLOT Keys are in different shard groups\r\n");
  for (const std::string key : {"a", "b", "far", "c"}) {
    EXPECT_THAT(Sent(), ElementsAre("lmpop 1 " + key + " LEFT"));
    Answer(kNull);
  }
  EXPECT_EQ(replies_[1], kNull);
}

TEST_F(WaitersTest, ABlockingPopWhoseRoundFailsGoesOnKeyByKey) {
  Block(1, "blpop a b 0");
  EXPECT_THAT(Sent(), ElementsAre("blpop a b 0"));
  Answer("-ERR nothing was executed: the clocks differ\r\n");
  EXPECT_THAT(Sent(), ElementsAre("blpop a 0"));
}

TEST_F(WaitersTest, AKeyThatBecomesAnotherTypeIsPassedOver) {
  Sleep(1, "blpop a q 0");
  Signal("q");
  Answer("-WRONGTYPE\r\n");
  Answer("-WRONGTYPE\r\n");
  EXPECT_THAT(Sent(), ElementsAre("blpop q 0"));
  Block(2, "blpop a 0");
  Answer(kJob);
  Answer("-WRONGTYPE\r\n");
  EXPECT_THAT(replies_, ElementsAre(Pair(1, kJob), Pair(2, StartsWith("-WRONGTYPE"))));
}

TEST_F(WaitersTest, AnElementForAClientThatLeftGoesBackAndTheTurnPassesOn) {
  Sleep(1, "brpop q 1");
  Sleep(2, "brpop q 2");
  Signal("q");
  waiters_.Cancel(1);
  Answer(kJob);
  EXPECT_THAT(Sent(), ElementsAre("brpop q 2", "kdb.unpop 0 -1 rpush q job"));
  EXPECT_THAT(replies_, IsEmpty());
}

TEST_F(WaitersTest, UnblockAndDrainEndTheWait) {
  Sleep(1, "blpop q 0");
  Sleep(2, "blmove q r LEFT LEFT 0");
  EXPECT_TRUE(waiters_.Unblock(1, /*with_error=*/true));
  EXPECT_FALSE(waiters_.Unblock(1, /*with_error=*/true));
  waiters_.Drain(clock_.now);
  Block(3, "blpop q 0");
  Answer(kNull);
  EXPECT_THAT(replies_, ElementsAre(Pair(1, StartsWith("-UNBLOCKED")), Pair(2, ""), Pair(3, "")));
}

TEST_F(WaitersTest, ADrainInventsNoTimeout) {
  Sleep(1, "blpop q 2");
  Sleep(2, "blpop r 300");
  waiters_.Drain(clock_.now + seconds(8));
  EXPECT_THAT(replies_, ElementsAre(Pair(2, "")));
  Pass(seconds(2));
  EXPECT_THAT(replies_, ElementsAre(Pair(1, kNull), Pair(2, "")));
}

TEST_F(WaitersTest, ADrainDeliversTheElementOfATryUnderWay) {
  Block(1, "blpop q 0");
  waiters_.Drain(clock_.now);
  Answer(kJob);
  EXPECT_THAT(replies_, ElementsAre(Pair(1, kJob)));
}

TEST_F(WaitersTest, AKeyStaysRegisteredForAWhile) {
  Sleep(1, "blpop q q 0");
  waiters_.Cancel(1);
  Pass(kLinger - seconds(1));
  EXPECT_EQ(interests_, 1);
  Pass(seconds(1));
  EXPECT_EQ(interests_, 0);
}

TEST_F(WaitersTest, ARegistrationThatHoldsUpAnOpEndsWithItsLastBlockedClient) {
  Sleep(1, "blpop q 0");
  Sleep(2, "blpop q 0");
  Signal("q");
  Signal("q", redis::Awaited::kList, "held");
  Answer(kJob);
  Block(3, "blpop q 0");
  EXPECT_EQ(interests_, 1) << "the second client is still blocked";
  Answer(kJob);
  EXPECT_EQ(interests_, 0) << "a newcomer is not blocked yet";
  AnswerAll(kNull);
  EXPECT_EQ(interests_, 1);
  Confirm();
  Answer(kJob);
  EXPECT_EQ(replies_.size(), 3);
  EXPECT_EQ(interests_, 1) << "the new registration lingers";
  Signal("q", redis::Awaited::kList, "held");
  EXPECT_EQ(interests_, 0);
}

TEST_F(WaitersTest, RefusesTooManyKeys) {
  std::string line = "blpop";
  for (size_t i = 0; i <= kMaxAwaitedKeys; ++i) line += " k";
  Block(1, line + " 0");
  EXPECT_THAT(replies_[1], StartsWith("-ERR the clients of this proxy would wait for more than"));
}

TEST_F(WaitersTest, AStalledGroupDoesNotHoldUpTheQueueOfAnother) {
  for (uint64_t client = 1; client <= 3; ++client) Sleep(client, "blpop far q 0");
  Sleep(4, "blpop q 0");
  Signal("q");
  EXPECT_THAT(Sent(), ElementsAre("blpop far 0"));
  Pass(kStallAfter);
  EXPECT_THAT(Sent(), ElementsAre("blpop far 0", "blpop q 0", "blpop far 0", "blpop far 0"));
  std::swap(sent_[1], sent_.back());
  AnswerNewest(kJob);
  EXPECT_THAT(replies_, ElementsAre(Pair(4, kJob)));
  Answer(kNull);
  AnswerNewest(kJob);
  EXPECT_EQ(replies_[1], kJob) << "the others go on when the group is back";
}

TEST_F(WaitersTest, AMoveToAStalledGroupDoesNotHoldUpTheQueueOfItsSource) {
  Sleep(1, "blmove q far LEFT LEFT 0");
  Sleep(2, "blmove q near LEFT LEFT 0");
  Sleep(3, "blpop q 0");
  Signal("q");
  EXPECT_THAT(Sent(), ElementsAre("blmove q far LEFT LEFT 0"));
  Pass(kStallAfter);
  Pass(kStallAfter);
  EXPECT_THAT(Sent(), ElementsAre("blmove q far LEFT LEFT 0", "blmove q near LEFT LEFT 0"))
      << "a move within one group keeps its turn";
}

TEST_F(WaitersTest, AConsumerOfAStalledGroupDoesNotHoldUpItsOtherStream) {
  Sleep(1, "xreadgroup group g ann block 0 streams s far > >");
  Sleep(2, "xreadgroup group g bob block 0 streams s >");
  Signal("s", redis::Awaited::kStream);
  EXPECT_EQ(Sent().size(), 1);
  Pass(kStallAfter);
  AnswerNewest(kJob);
  EXPECT_THAT(replies_, ElementsAre(Pair(2, kJob)));
}

TEST_F(WaitersTest, ATurnThatStallsAfterItsKeyIsPassedOn) {
  Sleep(1, "blpop q far 1000");
  Sleep(2, "blpop q far 2000");
  Sleep(3, "blpop q 3000");
  Signal("q");
  Answer(kNull);
  Pass(kStallAfter);
  EXPECT_THAT(Sent(), ElementsAre("blpop far 1000")) << "q was found empty";
  Signal("q");
  Signal("q");
  AnswerNewest(kNull);
  EXPECT_THAT(Sent(), ElementsAre("blpop far 1000", "blpop q 3000", "blpop far 2000"));
}

TEST_F(WaitersTest, OnlyNewcomersWithAHealthyFirstKeyPassAStalledQueue) {
  Sleep(1, "blpop far 1000");
  Sleep(2, "blpop far 2000");
  Signal("far");
  Block(3, "blpop q far 3000");
  Pass(kStallAfter);
  Block(4, "blpop q far 4000");
  Block(5, "blpop far 5000");
  EXPECT_THAT(Sent(), ElementsAre("blpop far 1000", "blpop q 3000", "blpop q 4000"));
}

TEST_F(WaitersTest, CountsClientsTimeoutsAndDistinctKeys) {
  auto counts = [&all = waiters_.counts()] {
    return std::vector<size_t>{all.clients, all.with_timeout, all.keys, all.group_keys};
  };
  Sleep(1, "blpop a b a 0");
  Sleep(2, "blpop b 5");
  Sleep(3, "xread block 5000 streams s 0");
  Sleep(4, "xreadgroup group g ann block 0 streams s >");
  Sleep(5, "xreadgroup group h ann block 0 streams s >");
  EXPECT_THAT(counts(), ElementsAre(5, 2, 3, 1));
  for (const uint64_t client : {1, 4}) waiters_.Cancel(client);
  EXPECT_THAT(counts(), ElementsAre(3, 2, 2, 1));
  waiters_.Cancel(5);
  EXPECT_THAT(counts(), ElementsAre(2, 2, 2, 0));
  Pass(seconds(5));
  EXPECT_THAT(counts(), ElementsAre(0, 0, 0, 0));
}

TEST(Request, UndoRestoresTheOrderAndTheScores) {
  auto undo = [](std::string_view line, std::string_view reply) {
    const std::vector<std::string_view> args = redis::Words(line);
    return Request(*redis::FindCommand(args[0]), args, resp::Version::kResp3).Undo(reply);
  };
  EXPECT_THAT(undo("blpop q 0", kJob), ElementsAre("lpush", "q", "job"));
  EXPECT_THAT(undo("blmpop 0 1 q left count 2", "*2\r\n+q\r\n*2\r\n+a\r\n+b\r\n"),
              ElementsAre("lpush", "q", "b", "a"));
  EXPECT_THAT(undo("bzpopmax z 0", "*3\r\n+z\r\n+m\r\n,1.5\r\n"),
              ElementsAre("zadd", "z", "NX", "1.5", "m"));
  EXPECT_THAT(undo("bzmpop 0 1 z min", "*2\r\n+z\r\n*1\r\n*2\r\n+m\r\n,2\r\n"),
              ElementsAre("zadd", "z", "NX", "2", "m"));
  EXPECT_THAT(undo("blmove a b left left 0", "$1\r\nx\r\n"), IsEmpty());
  EXPECT_THAT(undo("blpop q 0", "-TIMEOUT\r\n"), IsEmpty());
}

}  // namespace
}  // namespace kdb::blocking
