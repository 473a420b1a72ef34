// What scans, large writes and clients that gave up may cost the others.
#include <gmock/gmock.h>

#include <set>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using wire::BatchCode;

class RouterFairness : public RouterFixture {
 protected:
  // The commands of the newest read batch.
  static std::vector<std::string> LastRead(const ScriptedLink& link) {
    return Commands(link.reads.back().second);
  }

  ClientHandle others_[3];
};

TEST_F(RouterFairness, ReadsDoNotWaitForScans) {
  ScriptedLink& link = Ready();
  Send("keys *");
  Send("get a", others_[0]);
  Settle();
  ASSERT_EQ(link.reads.size(), 2u);
  Send("dbsize", others_[1]);  // as many scans as may be in flight
  Settle();
  ASSERT_EQ(link.reads.size(), 3u);
  EXPECT_THAT(Commands(link.reads[0].second), ElementsAre("get a"));
  link.ReadExecuted(0, {TextResult("$1\r\n1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("get a: $1 1"));
  Send("get b", others_[0]);
  Settle();
  ASSERT_EQ(link.reads.size(), 4u);
  link.ReadExecuted(3, {TextResult("$-1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("get b: $-1"));
  link.ReadExecuted(1, {TextResult("*0\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("keys *: *0"));
}

TEST_F(RouterFairness, AClientsScansKeepTheirPlaceAmongItsReads) {
  ScriptedLink& link = Ready();
  Send("get a");
  Send("scan 0");
  Send("get b");
  for (const char* command : {"get a", "scan 0", "get b"}) {
    Settle();
    EXPECT_THAT(LastRead(link), ElementsAre(command));
    link.ReadExecuted(link.reads.size() - 1, {TextResult("$-1\r\n")});
  }
  EXPECT_EQ(link.reads.size(), 3u);
}

TEST_F(RouterFairness, AWriteOfAThousandKeysIsOneOpWithAllTheirSlots) {
  ScriptedLink& link = Ready();
  std::string wide = "del";
  std::set<uint16_t> slots;
  for (int i = 0; i < 1000; ++i) {
    wide += " k" + std::to_string(i);
    slots.insert(shard::SlotOf("k" + std::to_string(i)));
  }
  Send(wide);
  Settle();
  const wire::Batch batch = *wire::DecodeBatch(link.writes[0]);
  ASSERT_EQ(batch.ops.size(), 1u);
  EXPECT_EQ(batch.ops[0].commands[0].size(), 1001u);
  EXPECT_THAT(batch.ops[0].slots, ::testing::ElementsAreArray(slots));
}

TEST_F(RouterFairness, AStepHasFewerKeysIfTheyAreLarge) {
  ScriptedLink& link = Ready();
  std::string wide = "mset";
  for (int i = 0; i < 1001; ++i) wide += " k" + std::to_string(i) + " " + std::string(1300, 'v');
  Send(wide);
  Settle();
  link.Executed(0, {OverOpMemory()});
  link.writes.clear();
  Settle();
  EXPECT_EQ(wire::DecodeBatch(link.writes.at(0))->ops[0].commands[0].size(), 1u + 2 * 201);
}

TEST_F(RouterFairness, AWriteOfManyKeysGoesInStepsOnlyAfterItsGroupRefusesIt) {
  ScriptedLink& link = Ready();
  std::string wide = "del";
  for (int i = 0; i < 1250; ++i) wide += " k" + std::to_string(i);
  Send(wide);
  Send("set behind 1");
  Settle();
  ASSERT_THAT(Commands(link.writes.at(0)), ElementsAre("del k0"));
  EXPECT_EQ(wire::DecodeBatch(link.writes[0])->ops[0].commands[0].size(), 1251u);
  link.Executed(0, {OverOpMemory()});
  link.writes.clear();
  Send("set a 1", others_[0]);
  Settle();
  ASSERT_EQ(link.writes.size(), 1u);
  EXPECT_THAT(Commands(link.writes[0]), ElementsAre("set a", "del k0"));
  link.Executed(0, {TextResult("+OK\r\n"), TextResult(":500\r\n")});
  Send("set b 1", others_[0]);
  Settle();
  ASSERT_EQ(link.writes.size(), 2u);
  EXPECT_THAT(Commands(link.writes[1]), ElementsAre("set b", "del k500"));
  link.Executed(1, {TextResult("+OK\r\n"), TextResult(":500\r\n")});
  Settle();
  ASSERT_EQ(link.writes.size(), 3u);
  EXPECT_THAT(Commands(link.writes[2]), ElementsAre("del k1000", "set behind"));
  TakeReplies();
  link.Executed(2, {TextResult(":250\r\n"), TextResult("+OK\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre(EndsWith(": :1250"), EndsWith("+OK")));
}

TEST_F(RouterFairness, ReadsOfAClientThatIsGoneAreNotSent) {
  ScriptedLink& link = Ready();
  Send("get a");
  Send("set a 1");  // waits for the read
  Send("get b");    // and this one for the write
  router_->Forget(client_);
  Settle();
  EXPECT_THAT(link.reads, IsEmpty());
  ASSERT_EQ(link.writes.size(), 1u);
  EXPECT_THAT(Commands(link.writes[0]), ElementsAre("set a")) << "written whoever waits for it";
  link.Executed(0);
  EXPECT_TRUE(router_->idle());

  Send("get a");
  Send("get b", others_[0]);
  router_->Forget(client_);
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_THAT(LastRead(link), ElementsAre("get b"));
}

TEST_F(RouterFairness, WhatAClientWithADeadlineGaveUpIsNotSent) {
  ScriptedLink& link = Ready();
  ClientHandle hasty(clock_.Monotonic() + 100 * kMs);
  Send("set a 1", hasty);
  Settle();
  ASSERT_EQ(link.writes.size(), 1u);
  int64_t not_after = wire::DecodeBatch(link.writes[0])->ops[0].not_after_ms;
  EXPECT_GE(not_after, 1000 + 100 - 5);  // log time was 1000 about now
  EXPECT_LE(not_after, 1000 + 100 + 5);
  Send("set b 1", hasty);
  Send("set c 1");
  router_->Forget(hasty);
  Settle();
  ASSERT_EQ(link.writes.size(), 2u);
  EXPECT_THAT(Commands(link.writes[1]), ElementsAre("set c"));
}

TEST_F(RouterFairness, AskingAllGroupsMayBeGivenUp) {
  ScriptedLink& link = Ready();
  auto ask = [this](ClientHandle* client) {
    router_->SubmitToAll(*redis::FindCommand("dbsize"), {"dbsize"}, resp::Version::kResp2, client,
                         [](const std::vector<std::string>&) { ADD_FAILURE() << "is gone"; });
  };
  ask(&client_);
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  ask(&client_);
  router_->Forget(client_);
  link.ReadExecuted(0, {TextResult(":1\r\n")});
  Settle();
  EXPECT_EQ(link.reads.size(), 1u);
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterFairness, RefusedWritesWaitLongerAndLongerThoughReadsAreAnswered) {
  ScriptedLink& link = Ready();
  Send("set a 1");
  Settle();
  auto refuse = [&] {
    Send("get a", others_[0]);
    Settle();
    link.ReadExecuted(link.reads.size() - 1, {TextResult("$-1\r\n")});
    link.Refused(link.writes.size() - 1, BatchCode::kBusy);
  };
  for (size_t sent = 1; sent <= 8; ++sent) {
    ASSERT_EQ(link.writes.size(), sent);
    refuse();
    RunFor(200 * kMs);
  }
  ASSERT_EQ(link.writes.size(), 9u);
  refuse();
  RunFor(40 * kMs);
  EXPECT_EQ(link.writes.size(), 9u);
}

TEST_F(RouterFairness, ARefusedWriteWaitsForAsLongAsItWasOnItsWay) {
  ScriptedLink& link = Ready();
  // NOLINTNEXTLINE(bugprone-string-constructor): it is meant to be large
  Send("set a " + std::string(10'000'000, 'v'));
  Settle();
  ASSERT_EQ(link.writes.size(), 1u);
  link.Refused(0, BatchCode::kBusy);
  RunFor(90 * kMs);
  EXPECT_EQ(link.writes.size(), 1u);
  RunFor(90 * kMs);
  EXPECT_EQ(link.writes.size(), 2u);
}

}  // namespace
}  // namespace kdb::routing
