#include "pkg/routing/line/lines.h"

#include <gmock/gmock.h>

#include <deque>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Uses the lines as a connection does, and notes its name for each command that starts.
class TurnTaker final : public LineClient {
 public:
  TurnTaker(Router& router, std::string name, std::string& started)
      : router_(router), name_(std::move(name)), started_(started) {}

  // Each command counts as `bytes` towards a turn.
  TurnTaker& Send(const std::string& text, size_t times = 1, size_t bytes = 100) {
    unstarted_.insert(unstarted_.end(), times, {text, bytes});
    if (!in_line()) OnTurn();
    return *this;
  }

  std::vector<std::string> replies;

 private:
  void OnTurn() override {
    for (; !unstarted_.empty(); unstarted_.pop_front()) {
      const std::vector<std::string> words = absl::StrSplit(unstarted_.front().first, ' ');
      const std::vector<std::string_view> args(words.begin(), words.end());
      const NextCommand next{.command = redis::FindCommand(args[0]),
                             .args = args,
                             .bytes = unstarted_.front().second,
                             .pipelined = outstanding_ > 0};
      if (!router_.lines().Admit(*this, next)) return;
      started_ += name_;
      ++outstanding_;
      router_.Submit(*next.command, args, resp::Version::kResp2, order_, [this](std::string reply) {
        replies.push_back(std::move(reply));
        if (--outstanding_ == 0) NoteAnswered();
      });
    }
  }
  void OnRefused(Reply reply) override {
    replies.push_back(std::move(reply.bytes));
    unstarted_.pop_front();
    if (!hung_up()) OnTurn();
  }

  Router& router_;
  const std::string name_;
  std::string& started_;
  std::deque<std::pair<std::string, size_t>> unstarted_;
  size_t outstanding_ = 0;
  ClientHandle order_;
};

// A batch has one op, so a queue is full with two. Slots from 1000 on have no owner.
class LinesTest : public RouterFixture {
 protected:
  void SetUp() override { Start({.max_batch_ops = 1}); }
  void Start(const RouterOptions& options) {
    router_ = nullptr;
    Make(options, links_);
    router_->SetCatalog(TableOf(1, {{1, 0, 511}, {2, 512, 999}}));
    for (const uint64_t gid : {1U, 2U}) {
      Send(gid == 1 ? set1_ : set2_, warm_);
      Settle();
      links_.Of(gid)->Opened(7);
      Settle();
      answered_[gid] = 0;
      Answer(gid);
    }
  }
  TurnTaker& Client(const std::string& name) {
    return clients_.try_emplace(name, *router_, name, started_).first->second;
  }
  // Two batches are in flight, and two wait.
  void Fill(const std::string& write) {
    for (int i = 0; i < 4; ++i) Send(write);
    Settle();
  }
  // Answers up to `batches` of writes, one after the other.
  void Answer(uint64_t gid, int batches = 1) {
    ScriptedLink& link = *links_.Of(gid);
    for (; batches > 0 && answered_[gid] < link.writes.size(); --batches) {
      link.Executed(answered_[gid]++);
      Settle();
    }
  }
  double Dropped() { return RouterMetrics(metrics_).dropped_commands.Value(); }

  const std::string key1_ = KeyIn(0, 511);
  const std::string key2_ = KeyIn(512, 999);
  const std::string set1_ = "set " + key1_ + " v";
  const std::string set2_ = "set " + key2_ + " v";
  const std::string set_parked_ = "set " + KeyIn(1000, 1023) + " v";
  std::map<uint64_t, size_t> answered_;
  std::string started_;
  std::map<std::string, TurnTaker> clients_;
};

TEST_F(LinesTest, AFullQueueDelaysOnlyItsOwnCommands) {
  Fill(set1_);
  Client("a").Send(set1_);
  Client("b").Send("del " + key2_ + " " + key1_);
  Client("c").Send(set2_);
  Client("d").Send("get " + key1_);
  EXPECT_EQ(started_, "cd");
  EXPECT_EQ(RouterMetrics(metrics_).clients_in_line.Value(), 2);
  Answer(1, 10);
  EXPECT_EQ(started_, "cdba");
  EXPECT_EQ(RouterMetrics(metrics_).clients_in_line.Value(), 0);
  EXPECT_TRUE(router_->lines().admits_all());
}

TEST_F(LinesTest, ReadsHaveALineToo) {
  for (const char* name : {"a", "b", "c", "d", "e", "f", "g"}) {
    Client(name).Send("get " + key1_);
    Settle();
  }
  EXPECT_EQ(started_, "abcdef");
  links_.Of(1)->ReadExecuted(0, {});
  Settle();
  EXPECT_EQ(started_, "abcdefg");
}

TEST_F(LinesTest, ATransactionWaitsForTheQueuesOfAllItsKeys) {
  Fill(set1_);
  std::vector<QueuedCommand> queued(2);
  queued[0].command = redis::FindCommand("incr");
  queued[0].args.Assign(std::vector<std::string_view>{"incr", key2_});
  queued[1].command = redis::FindCommand("get");
  queued[1].args.Assign(std::vector<std::string_view>{"get", key1_});
  EXPECT_TRUE(router_->lines().Admit(Client("a"), {.transaction = std::span(queued).first(1)}));
  EXPECT_FALSE(router_->lines().Admit(Client("a"), {.transaction = queued}));
}

TEST_F(LinesTest, TheNewestGetThreeQuartersOfTheRoom) {
  Fill(set1_);
  for (const char name : std::string("abcdefghij")) Client({name}).Send(set1_);
  Answer(1, 8);
  EXPECT_EQ(started_, "jaihgbfe");
}

TEST_F(LinesTest, LargeCommandsGoOldestFirstUntilAClientGivesUp) {
  Fill(set1_);
  Client("q").Send(set1_);
  for (const char* name : {"a", "b", "c", "d"}) Client(name).Send(set1_, 1, 1 << 20);
  Answer(1, 2);
  RunFor(200 * kMs);
  EXPECT_EQ(started_, "qa");
  Client("d").NoteHangUp();
  RunFor(25 * kMs);
  Client("e").Send(set1_, 1, 1 << 20);
  Answer(1);
  EXPECT_EQ(started_, "qae");
}

TEST_F(LinesTest, LargeRetriesGoNewestFirstAfterAllClientsGaveUp) {
  Fill(set1_);
  Client("x").Send(set1_);
  RunFor(200 * kMs);
  Client("x").NoteHangUp();
  RunFor(25 * kMs);
  for (const char* name : {"a", "b", "c"}) Client(name).Send(set1_, 1, 1 << 20);
  Answer(1);
  EXPECT_EQ(started_, "c");
}

TEST_F(LinesTest, AClientThatGivesUpDoesNotReorderAnotherGroup) {
  Fill(set1_);
  Fill(set2_);
  Client("x").Send(set2_);
  RunFor(200 * kMs);
  Client("x").NoteHangUp();
  RunFor(25 * kMs);
  for (const char* name : {"a", "b", "c"}) Client(name).Send(set1_, 1, 1 << 20);
  Answer(1, 20);
  EXPECT_EQ(started_, "abc");
}

TEST_F(LinesTest, PipelinesAlternateAndAQuietClientGoesFirst) {
  Fill(set1_);
  Client("a").Send(set1_, 6, kTurnBytes);
  Client("b").Send(set1_, 6, kTurnBytes);
  Answer(1, 4);
  Client("q").Send(set1_);
  Answer(1, 20);
  EXPECT_EQ(started_, "bbaabbaaqbbaa");
  EXPECT_EQ(Client("a").replies, Replies(6, "+OK\r\n"));
}

TEST_F(LinesTest, PipelinesLeaveRoomForAQuietClient) {
  Start({.max_batch_ops = 4});
  for (const char* name : {"a", "b"}) Client(name).Send(set1_, 100, kTurnBytes);
  Settle();
  Answer(1, 6);
  started_.clear();
  Client("q").Send(set1_);
  RunFor(25 * kMs);
  EXPECT_EQ(started_, "q");
}

TEST_F(LinesTest, ATurnCountsAtOtherQueuesAndTheirLinesStillMove) {
  Fill(set1_);
  Fill(set2_);
  Client("q").Send(set2_);
  Client("a").Send(set1_, 1, kTurnBytes).Send(set2_, 3);
  Answer(1);
  EXPECT_EQ(started_, "aaa");
  Answer(2);
  EXPECT_EQ(started_, "aaaq");
}

// The deferred ops go behind those of the other client, and stay in the queue.
TEST_F(LinesTest, DeferredOpsTakeNoRoom) {
  Start({.max_batch_ops = 4, .max_batches_in_flight = 1});
  for (int i = 0; i < 4; ++i) Send(set1_);
  for (int i = 0; i < 11; ++i) Send(set1_, warm_);
  Settle();
  const wire::Result frozen = CodeResult(wire::ResultCode::kFrozen);
  links_.Of(1)->Executed(
      1, {TextResult("+OK\r\n"), CodeResult(wire::ResultCode::kDeferred), frozen, frozen});
  Settle();
  Client("a").Send(set1_, 2);
  EXPECT_EQ(started_, "a");
}

TEST_F(LinesTest, APipelineDoesNotPileUpBehindAClosedSlot) {
  Fill(set1_);
  const std::string large = set1_ + std::string(100'000, 'v');
  Client("a").Send(large, 100, large.size());
  for (const size_t batch : {1U, 2U}) {
    links_.Of(1)->Executed(batch, {CodeResult(wire::ResultCode::kFrozen)});
  }
  RunFor(100 * kMs);
  EXPECT_LE(started_.size(), 11u);
  EXPECT_TRUE(Client("a").in_line());
}

TEST_F(LinesTest, NoNewerClientPassesAShortPipelineWhileMemoryIsShort) {
  Start({.max_queued_bytes = 100'000});
  Client("a").Send(set_parked_ + std::string(60'000, 'v'));
  Client("b").Send(set1_, 2).NoteHangUp();
  Client("c").Send(set1_);
  EXPECT_EQ(started_, "abbc");
}

TEST_F(LinesTest, OnlyTheNextCommandHasADeadline) {
  Fill(set1_);
  Client("a").Send(set1_, 2);
  RunFor(5000 * kMs);
  for (int i = 0; i < 10; ++i) Send(set1_);  // these keep the queue full
  RunFor(4990 * kMs);
  EXPECT_THAT(Client("a").replies, IsEmpty());
  RunFor(100 * kMs);
  EXPECT_THAT(Client("a").replies, ElementsAre(HasSubstr("-TIMEOUT no leader for slot")));
  EXPECT_TRUE(Client("a").in_line());
  EXPECT_EQ(started_, "");
}

TEST_F(LinesTest, TheWaitCountsTowardsTheDeadline) {
  Fill(set1_);
  RunFor(4000 * kMs);
  Client("a").Send(set1_);
  RunFor(4000 * kMs);
  Send(set2_, warm_);  // the timer will wait for this later deadline
  RunFor(5990 * kMs);
  EXPECT_EQ(started_, "a");
  EXPECT_THAT(Client("a").replies, IsEmpty());
  RunFor(20 * kMs);
  EXPECT_THAT(Client("a").replies, ElementsAre(HasSubstr("-TIMEOUT")));
}

TEST_F(LinesTest, NoNewerClientPassesOneThatHasJustHungUp) {
  Fill(set1_);
  Client("a").Send(set1_);
  Client("b").Send(set1_);
  router_->lines().SetHangUpCheck([this] { Client("a").NoteHangUp(); });
  Answer(1, 2);
  EXPECT_EQ(started_, "ab");
  EXPECT_EQ(Dropped(), 0);
}

TEST_F(LinesTest, AClientThatSentAndLeftIsRefusedOnlyForANewerOne) {
  Fill(set1_);
  Client("a").Send(set1_).NoteHangUp();
  Client("b").Send(set1_).NoteHangUp();
  RunFor(200 * kMs);
  Answer(1);
  Client("c").Send(set1_);
  Answer(1, 10);
  EXPECT_EQ(started_, "ac");
  EXPECT_THAT(Client("b").replies, ElementsAre(HasSubstr("-TIMEOUT the connection was closed")));
  EXPECT_EQ(Dropped(), 1);
}

TEST_F(LinesTest, TheCommandOfAClientThatGaveUpNeverStarts) {
  Fill(set1_);
  Client("a").Send(set1_);
  RunFor(200 * kMs);
  Client("a").NoteHangUp();
  Answer(1, 10);
  EXPECT_EQ(started_, "");
  EXPECT_EQ(Dropped(), 1);
}

TEST_F(LinesTest, ALoaderThatHangsUpKeepsItsTurns) {
  Client("a").Send(set1_, 20, kTurnBytes);
  RunFor(200 * kMs);
  Client("a").NoteHangUp();
  Client("b").Send(set1_);
  Answer(1, 30);
  EXPECT_EQ(Client("a").replies, Replies(20, "+OK\r\n"));
}

TEST_F(LinesTest, MemoryIsTakenFromTheOldestClientThatHungUp) {
  Fill(set1_);
  Client("a").Send(set1_);
  Client("b").Send(set1_).NoteHangUp();
  Client("c").Send(set1_).NoteHangUp();
  EXPECT_FALSE(router_->lines().RefuseForMemory());
  RunFor(200 * kMs);
  EXPECT_TRUE(router_->lines().RefuseForMemory());
  Answer(1, 10);
  EXPECT_EQ(started_, "ac");
}

TEST_F(LinesTest, MemoryIsTakenFromNewClientsOfAStalledGroupButNotFromLoaders) {
  Client("a").Send(set1_, 20, kTurnBytes);
  Settle();
  Client("b").Send(set1_);
  RunFor(4900 * kMs);
  EXPECT_FALSE(router_->lines().RefuseForMemory());
  RunFor(200 * kMs);
  EXPECT_TRUE(router_->lines().RefuseForMemory());
  EXPECT_FALSE(router_->lines().RefuseForMemory());
  EXPECT_THAT(Client("b").replies, ElementsAre(HasSubstr("max-input-total")));
}

TEST_F(LinesTest, NoRoomGoesToACommandThatIsAboutToTimeOut) {
  Start({.deadline = 500 * kMs, .max_batch_ops = 1});
  Fill(set1_);
  Client("a").Send(set1_);
  RunFor(460 * kMs);
  for (const char* name : {"b", "c", "d"}) Client(name).Send(set1_);
  Answer(1, 2);
  EXPECT_EQ(started_, "db");
}

TEST_F(LinesTest, ParkedCommandsAreBoundedByMemoryAndStopNoGroup) {
  Start({.max_queued_bytes = 100'000});
  const std::string large = set_parked_ + std::string(30'000, 'v');
  Client("a").Send(large, 10, large.size());
  for (const char* name : {"b", "c", "d"}) Client(name).Send(large);
  Client("q").Send(set2_, 2, kTurnBytes);
  Settle();
  EXPECT_EQ(started_, "aabcq");
  Answer(2, 2);
  EXPECT_EQ(Client("q").replies, Replies(2, "+OK\r\n"));
  RunFor(10'100 * kMs);
  EXPECT_THAT(Client("d").replies, ElementsAre(HasSubstr("max-queued")));
}

TEST_F(LinesTest, AClientThatHungUpDoesNotWaitLongForMemory) {
  Start({.max_queued_bytes = 100'000});
  Client("a").Send(set_parked_ + std::string(110'000, 'v'));
  Client("b").Send(set_parked_).NoteHangUp();
  RunFor(200 * kMs);
  EXPECT_EQ(started_, "a");
  EXPECT_EQ(Dropped(), 1);
}

TEST_F(LinesTest, AClientMayEndBeforeOrAfterItsRouter) {
  Fill(set1_);
  for (const char* name : {"a", "b", "c"}) Client(name).Send(set1_);
  clients_.erase("c");
  Answer(1);
  EXPECT_EQ(started_, "b");
  router_ = nullptr;
  EXPECT_FALSE(clients_.at("a").in_line());
}

}  // namespace
}  // namespace kdb::routing
