#include "pkg/blocking/waiters.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "pkg/redis/databases.h"
#include "pkg/redis/words.h"
#include "pkg/testing/manual.h"

namespace kdb::blocking {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;
using ::testing::StartsWith;

constexpr char kNull[] = "*-1\r\n";
constexpr char kJob[] = "*2\r\n$1\r\nq\r\n$3\r\njob\r\n";

// It plays the shard groups and the uplink. The key "far" has another owner than all others.
class WaitersTest : public ::testing::Test, Shards, pubsub::Uplink {
 protected:
  void Block(uint64_t client, std::string_view line) {
    const std::vector<std::string_view> args = redis::Words(line);
    waiters_.Block(
        client,
        std::make_shared<Request>(*redis::FindCommand(args[0]), args, resp::Version::kResp2),
        [this, client](std::string reply, Clock::Duration) {
          replies_[client] = std::move(reply);
        });
  }
  // Blocks, and finds the keys empty before and after they are registered.
  void Sleep(uint64_t client, std::string_view line) {
    Block(client, line);
    AnswerAll(kNull);
    Confirm();
    AnswerAll(kNull);
  }

  std::vector<std::string> Sent() const {
    std::vector<std::string> lines;
    lines.reserve(sent_.size());
    for (const auto& [line, done] : sent_) lines.push_back(line);
    return lines;
  }
  void Answer(const std::string& reply) {
    ASSERT_FALSE(sent_.empty());
    routing::ReplyDone done = std::move(sent_.front().second);
    sent_.pop_front();
    done(reply);
    executor_.RunReady();
  }
  void AnswerAll(const std::string& reply) {
    for (int most = 100; most > 0 && !sent_.empty(); --most) Answer(reply);
  }

  void Happen(pubsub::Happening happening) {
    waiters_.Deliver({std::move(happening)});
    executor_.RunReady();
  }
  void Confirm() {
    for (const pubsub::Ticket& ticket : std::exchange(tickets_, {}))
      Happen(pubsub::Outcome{.ticket = ticket});
  }
  void Signal(std::string_view key, redis::Awaited type = redis::Awaited::kList) {
    auto message = std::make_shared<pubsubpb::Message>();
    message->set_kind(pubsubpb::SIGNAL);
    message->set_channel(redis::SignalName(0, key, type));
    Happen(pubsub::MessageRef(message));
  }
  void Pass(Clock::Duration time) {
    clock_.now += time;
    for (size_t timers = executor_.timers(); timers > 0; --timers) executor_.FireTimer();
  }

  testing::ManualClock clock_;
  testing::ManualExecutor executor_;
  obs::Registry metrics_;
  std::deque<std::pair<std::string, routing::ReplyDone>> sent_;
  std::vector<pubsub::Ticket> tickets_;
  int interests_ = 0;
  std::map<uint64_t, std::string> replies_;
  Waiters waiters_{{*this, *this, 0, executor_, clock_, metrics_}};

 private:
  void Submit(const redis::Command&, const std::vector<std::string_view>& args, routing::ClientMode,
              routing::ClientOrder&, routing::ReplyDone done) override {
    std::string line;
    for (const std::string_view arg : args) line.append(line.empty() ? "" : " ").append(arg);
    sent_.emplace_back(line, std::move(done));
  }
  uint64_t OwnerOf(shard::Slot slot) const override { return slot == shard::SlotOf("far") ? 2 : 1; }
  void Subscribe(const pubsub::Ticket& ticket, pubsub::Changes changes) override {
    for (const pubsub::Change& change : *changes) interests_ += change.more ? 1 : -1;
    if (ticket.client != 0) tickets_.push_back(ticket);
  }
  void Submit(const pubsub::Ticket&, uint64_t, pubsubpb::Request) override { ADD_FAILURE(); }
};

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

TEST_F(WaitersTest, NullNeedsATryThatFoundNothing) {
  Block(1, "blpop q 1");
  Pass(seconds(10));
  Answer("-TIMEOUT no leader\r\n");
  EXPECT_THAT(replies_[1], StartsWith("-TIMEOUT"));
}

TEST_F(WaitersTest, TriesKeysOfSeveralGroupsInOrder) {
  Block(1, "lmpop 4 a b far c LEFT");
  EXPECT_THAT(Sent(), ElementsAre("lmpop 2 a b LEFT"));
  Answer("-CROSSSLOT they have moved\r\n");
  for (const std::string key : {"a", "b", "far", "c"}) {
    EXPECT_THAT(Sent(), ElementsAre("lmpop 1 " + key + " LEFT"));
    Answer(kNull);
  }
  EXPECT_EQ(replies_[1], kNull);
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
  EXPECT_THAT(Sent(), ElementsAre("brpop q 2", "rpush q job"));
  EXPECT_THAT(replies_, IsEmpty());
}

TEST_F(WaitersTest, UnblockAndDrainEndTheWait) {
  Sleep(1, "blpop q 0");
  Sleep(2, "blmove q r LEFT LEFT 0");
  EXPECT_TRUE(waiters_.Unblock(1, /*with_error=*/true));
  EXPECT_FALSE(waiters_.Unblock(1, /*with_error=*/true));
  waiters_.Drain();
  Block(3, "blpop q 0");
  Answer(kNull);
  EXPECT_THAT(replies_,
              ElementsAre(Pair(1, StartsWith("-UNBLOCKED")), Pair(2, kNull), Pair(3, kNull)));
}

TEST_F(WaitersTest, AKeyStaysRegisteredForAWhile) {
  Sleep(1, "blpop q q 0");
  waiters_.Cancel(1);
  Pass(kLinger - seconds(1));
  EXPECT_EQ(interests_, 1);
  Pass(seconds(1));
  EXPECT_EQ(interests_, 0);
}

TEST_F(WaitersTest, RefusesTooManyKeys) {
  std::string line = "blpop";
  for (size_t i = 0; i <= kMaxAwaitedKeys; ++i) line += " k";
  Block(1, line + " 0");
  EXPECT_THAT(replies_[1], StartsWith("-ERR the clients of this proxy would wait for more than"));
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

constexpr char kEntries[] = "*1\r\n*2\r\n$1\r\ns\r\n*0\r\n";

TEST_F(WaitersTest, TheEndOfAStreamIsFixedByTheFirstTry) {
  Block(1, "xread block 0 streams s t $ 5");
  EXPECT_THAT(Sent(), ElementsAre("kdb.xread block 0 streams s t $ 5"));
  Answer("+7-1 5-0\r\n");
  Confirm();
  EXPECT_THAT(Sent(), ElementsAre("xread block 0 streams s t 7-1 5-0"));
}

TEST_F(WaitersTest, AnEntryWakesEveryReader) {
  Sleep(1, "xread block 0 streams s 9");
  Sleep(2, "xread block 0 streams s 1");
  Signal("s", redis::Awaited::kStream);
  Answer(kNull);
  Answer(kEntries);
  EXPECT_THAT(replies_, ElementsAre(Pair(2, kEntries)));
  EXPECT_THAT(Sent(), IsEmpty());
}

TEST_F(WaitersTest, AReaderTriesAgainAfterASignalDuringItsTry) {
  Sleep(1, "xread block 0 streams s 9");
  Signal("s", redis::Awaited::kStream);
  Signal("s", redis::Awaited::kStream);
  Answer(kNull);
  EXPECT_THAT(Sent(), ElementsAre("xread block 0 streams s 9"));
}

TEST_F(WaitersTest, AnEntryWakesTheOldestConsumerOfEachGroup) {
  Sleep(1, "xreadgroup group g ann block 0 streams s >");
  Sleep(2, "xreadgroup group g bob block 0 streams s >");
  Sleep(3, "xreadgroup group h ann block 0 streams s >");
  Signal("s", redis::Awaited::kStream);
  EXPECT_THAT(Sent(),
              ::testing::UnorderedElementsAre("xreadgroup group g ann block 0 streams s >",
                                              "xreadgroup group h ann block 0 streams s >"));
  for (const uint64_t client : {1, 2, 3}) waiters_.Cancel(client);
  AnswerAll(kEntries);
  EXPECT_THAT(Sent(), IsEmpty());
  Pass(kLinger);
  EXPECT_EQ(interests_, 0);
}

TEST_F(WaitersTest, StreamsOfSeveralGroupsAreNotReadApart) {
  Block(1, "xread block 0 streams s far 0 0");
  EXPECT_THAT(Sent(), ElementsAre("xread block 0 streams s far 0 0"));
  Answer("-CROSSSLOT\r\n");
  EXPECT_THAT(replies_, ElementsAre(Pair(1, "-CROSSSLOT\r\n")));
}

TEST_F(WaitersTest, AReadersTimeoutIsInMilliseconds) {
  Sleep(1, "xread block 1500 streams s 0");
  Pass(seconds(1));
  EXPECT_THAT(replies_, IsEmpty());
  Pass(seconds(1));
  EXPECT_THAT(replies_, ElementsAre(Pair(1, kNull)));
}

}  // namespace
}  // namespace kdb::blocking
