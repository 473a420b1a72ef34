// One client's commands in the order sent (design 4, "Order").
#include <gmock/gmock.h>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class RouterOrder : public RouterFixture {};

TEST_F(RouterOrder, AReadRidesBehindItsClientsWrite) {
  ScriptedLink& link = Ready();
  Send("set a 1");
  Send("get a");
  Settle();
  EXPECT_THAT(link.reads, IsEmpty());
  EXPECT_THAT(Commands(link.writes[0]), ElementsAre("set a", "get a"));
  wire::Batch batch = *wire::DecodeBatch(link.writes[0]);
  EXPECT_FALSE(batch.ops[0].bounded_reply);
  EXPECT_TRUE(batch.ops[1].bounded_reply);
}

TEST_F(RouterOrder, TheListenersWriteComesDirectlyAfterAPushAndOnlyOnce) {
  ClientHandle waiter;
  int pushes = 0;
  RouterOptions options;
  options.on_push = [&](const ShardOp&) {
    ++pushes;
    Send("rpop q", waiter);
  };
  router_.reset();
  Make(options, links_);
  ScriptedLink& link = Ready();
  for (const char* line : {"get a", "lpush q x", "lpop q"}) Send(line);
  Settle();
  EXPECT_EQ(pushes, 0) << "the push waits for the read";
  link.ReadExecuted(0, {TextResult("$-1\r\n")});
  Settle();
  EXPECT_THAT(Commands(link.writes.at(0)), ElementsAre("lpush q", "rpop q", "lpop q"));
  const wire::Result frozen = CodeResult(wire::ResultCode::kFrozen);
  link.Executed(0, {frozen, frozen, frozen});
  RunFor(20 * kMs);
  EXPECT_EQ(link.writes.size(), 2u);
  EXPECT_EQ(pushes, 1);
}

TEST_F(RouterOrder, AThrottledScriptHoldsUpOnlyItsSlotAndItsClient) {
  ScriptedLink& link = Ready();
  Send("eval return 1 a");
  Send("set b 1");
  Settle();
  const wire::Batch first = *wire::DecodeBatch(link.writes.at(0));
  EXPECT_TRUE(first.header.may_throttle);
  EXPECT_THAT(first.ops.at(1).follows, ElementsAre(shard::SlotOf("a")));
  link.Executed(0,
                {CodeResult(wire::ResultCode::kThrottled), CodeResult(wire::ResultCode::kFrozen)});
  ClientHandle other;
  Send("set c 1", other);
  Settle();
  EXPECT_THAT(Commands(link.writes.at(1)), ElementsAre("set c"));
  EXPECT_FALSE(wire::DecodeBatch(link.writes[1])->ops.at(0).resume);
  link.Executed(1);
  RunFor(20 * kMs);
  EXPECT_THAT(Commands(link.writes.at(2)), ElementsAre("eval return", "set b"));
  EXPECT_TRUE(wire::DecodeBatch(link.writes[2])->ops.at(0).resume);
}

TEST_F(RouterOrder, AScriptThatFollowsAThrottledOneHoldsUpNoOtherClient) {
  ScriptedLink& link = Ready();
  Send("eval return 1 a");
  Send("eval return 1 a");
  Send("set b 1");
  Settle();
  EXPECT_THAT(wire::DecodeBatch(link.writes.at(0))->ops.at(2).follows,
              ElementsAre(shard::SlotOf("a")));
  const wire::Result frozen = CodeResult(wire::ResultCode::kFrozen);
  link.Executed(0, {CodeResult(wire::ResultCode::kThrottled), frozen, frozen});
  ClientHandle other;
  Send("set c 1", other);
  Settle();
  EXPECT_THAT(Commands(link.writes.at(1)), ElementsAre("set c"));
  EXPECT_FALSE(wire::DecodeBatch(link.writes[1])->ops.at(0).resume);
  link.Executed(1);
  RunFor(20 * kMs);
  EXPECT_THAT(Commands(link.writes.at(2)), ElementsAre("eval return", "eval return", "set b"));
}

TEST_F(RouterOrder, AReadOnlyScriptWaitsForItsClientsWrite) {
  ScriptedLink& link = Ready();
  Send("set a 1");
  Send("eval_ro return 1 a");
  Settle();
  EXPECT_THAT(Commands(link.writes[0]), ElementsAre("set a"));
  EXPECT_THAT(link.reads, IsEmpty());
  link.Executed(0, {TextResult("+OK\r\n")});
  Settle();
  EXPECT_EQ(link.reads.size(), 1u);
}

// Found by simulation: each command waited at one of its slots, and the slots were let go one after
// the other.
TEST_F(RouterOrder, WhatWaitedForTheFirstCatalogGoesInTheOrderSent) {
  const std::string low = KeyIn(0, 511);
  const std::string high = KeyIn(512, 1023);
  ClientHandle other;
  Send("get " + high, other);
  Send("mget " + low + " " + high);
  Send("set " + high + " 1");
  router_->SetCatalog(TableOf(1, {{1, 0, 1023}}));
  Settle();
  ScriptedLink& link = *links_.Of(1);
  EXPECT_THAT(link.opens, IsEmpty()) << "the SET overtook the MGET";
  ASSERT_EQ(link.reads.size(), 1u);
  link.ReadExecuted(0, {TextResult("$-1\r\n"), TextResult("*2\r\n$-1\r\n$-1\r\n")});
  Settle();
  EXPECT_EQ(link.opens.size(), 1u) << "for the SET";
}

TEST_F(RouterOrder, AnotherClientsReadDoesNot) {
  ScriptedLink& link = Ready();
  ClientHandle other;
  Send("set a 1");
  Send("get a", other);
  Settle();
  EXPECT_EQ(link.reads.size(), 1u);
}

TEST_F(RouterOrder, AReadWhoseReplyIsGoneIsReadAgainBeforeLaterCommands) {
  ScriptedLink& link = Ready();
  Send("incr a");
  Send("get b");  // rides
  Send("del b");
  Settle();
  link.Refused(0, wire::BatchCode::kTrimmed);
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_EQ(link.writes.size(), 1u) << "the DEL overtook the GET";
  link.ReadExecuted(0, {TextResult("$1\r\nx\r\n")});
  Settle();
  ASSERT_EQ(link.writes.size(), 2u);
  EXPECT_EQ(Commands(link.writes[1]), std::vector<std::string>{"del b"});
}

TEST_F(RouterOrder, AReadForWhoseReplyTheBatchHasNoRoomIsReadAgain) {
  ScriptedLink& link = Ready();
  Send("getdel a");
  Send("get b");
  Settle();
  wire::Result no_room = TextResult("-ERR not executed\r\n");
  no_room.code = wire::ResultCode::kFailed;
  link.Executed(0, {TextResult("$1\r\na\r\n"), no_room});
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  link.ReadExecuted(0, {TextResult("$1\r\nb\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("getdel a: $1 a", "get b: $1 b"));
}

TEST_F(RouterOrder, ALargeReplyComesByIndexBeforeLaterCommands) {
  ScriptedLink& link = Ready();
  Send("set a 1");
  Send("get a");
  Send("set a 2");  // waits: its slot has a riding read
  Send("get b");
  Settle();
  EXPECT_THAT(Commands(link.writes[0]), ElementsAre("set a", "get a"));
  link.Executed(0, {TextResult("+OK\r\n"), CodeResult(wire::ResultCode::kByIndex)});
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_THAT(Commands(link.reads[0].second), ElementsAre("get a"));
  EXPECT_EQ(link.writes.size(), 1u);
  link.ReadExecuted(0, {TextResult("$1\r\n1\r\n")});
  Settle();
  EXPECT_THAT(Commands(link.writes[1]), ElementsAre("set a", "get b"));
  link.Executed(1, {TextResult("+OK\r\n"), TextResult("$-1\r\n")});
  EXPECT_THAT(TakeReplies(),
              ElementsAre("set a 1: +OK", "get a: $1 1", "set a 2: +OK", "get b: $-1"));
}

TEST_F(RouterOrder, AReadBehindOneThatComesByIndexIsReadAgain) {
  ScriptedLink& link = Ready();
  Send("set x 1");
  Send("get a");
  Send("get b");
  Send("get a");
  Settle();
  link.Executed(0, {TextResult("+OK\r\n"), CodeResult(wire::ResultCode::kByIndex),
                    TextResult("$1\r\nb\r\n"), TextResult("$1\r\n1\r\n")});
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_THAT(Commands(link.reads[0].second), ElementsAre("get a", "get a"));
  // Another client has set it meanwhile: the second must not see less than the first.
  link.ReadExecuted(0, {TextResult("$1\r\n2\r\n"), TextResult("$1\r\n2\r\n")});
  EXPECT_THAT(TakeReplies(),
              ElementsAre("set x 1: +OK", "get b: $1 b", "get a: $1 2", "get a: $1 2"));
}

TEST_F(RouterOrder, AReadThatIsAnsweredBeforeAnEarlierBatchIsReadAgain) {
  ScriptedLink& link = Ready();
  Send("set x 1");
  Send("get a");
  Settle();
  Send("set y 1");
  Send("get a");
  Settle();
  link.Executed(1, {TextResult("+OK\r\n"), TextResult("$1\r\n1\r\n")});
  link.Executed(0, {TextResult("+OK\r\n"), CodeResult(wire::ResultCode::kByIndex)});
  Settle();
  EXPECT_THAT(Commands(link.reads.at(0).second), ElementsAre("get a", "get a"));
}

TEST_F(RouterOrder, AColdReadHoldsUpOnlyItsOwnClient) {
  ScriptedLink& link = Ready();
  ClientHandle other;
  Send("get cold");
  Send("get a");
  Send("get b", other);
  Settle();
  EXPECT_EQ(wire::LaneOf(link.reads.at(0).first), wire::ReadLane::kFirst);
  const wire::Result null = TextResult("$-1\r\n");
  link.ReadExecuted(0, {CodeResult(wire::ResultCode::kByIndex), null, null});
  Send("get c", other);
  Settle();
  ASSERT_EQ(link.reads.size(), 3U);
  EXPECT_EQ(wire::LaneOf(link.reads[1].first), wire::ReadLane::kComplete);
  EXPECT_THAT(Commands(link.reads[1].second), ElementsAre("get cold", "get a"));
  link.ReadExecuted(2, {null});
  EXPECT_THAT(TakeReplies(), ElementsAre("get b: $-1", "get c: $-1"));
}

TEST_F(RouterOrder, AWriteWaitsForItsClientsReads) {
  ScriptedLink& link = Ready();
  Send("get a");
  Send("set a 1");
  Settle();
  EXPECT_EQ(link.reads.size(), 1u);
  EXPECT_THAT(link.writes, IsEmpty());
  link.ReadExecuted(0, {TextResult("$-1\r\n")});
  Settle();
  EXPECT_THAT(Commands(link.writes[0]), ElementsAre("set a"));
}

TEST_F(RouterOrder, ReadsOfOneClientShareABatchOrWait) {
  ScriptedLink& link = Ready();
  Send("get a");
  Send("get b");
  Settle();
  Send("get c");
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_THAT(Commands(link.reads[0].second), ElementsAre("get a", "get b"));
  link.ReadExecuted(0, {TextResult("$-1\r\n"), TextResult("$-1\r\n")});
  Settle();
  EXPECT_THAT(Commands(link.reads[1].second), ElementsAre("get c"));
}

TEST_F(RouterOrder, KeylessReadsWaitForWrites) {
  ScriptedLink& link = Ready();
  Send("set a 1");
  Send("dbsize");
  Settle();
  EXPECT_THAT(Commands(link.writes[0]), ElementsAre("set a"));
  EXPECT_THAT(link.reads, IsEmpty());
  link.Executed(0);
  Settle();
  EXPECT_THAT(Commands(link.reads[0].second), ElementsAre("dbsize"));
}

TEST_F(RouterOrder, WhatTimedOutWhileItWaitedIsNotSent) {
  ScriptedLink* link = &Ready();
  Send("get a");
  Send("set a 1");
  RunFor(std::chrono::milliseconds(5000));
  Send("set a 2");
  RunFor(std::chrono::milliseconds(5500));
  EXPECT_EQ(TakeReplies().size(), 2u);
  while (links_.Of(1) == nullptr || links_.Of(1)->reads.empty()) Settle();
  link = links_.Of(1);
  // The reads still in flight are answered; nobody waits for them.
  size_t reads = Commands(link->reads[0].second).size();
  link->ReadExecuted(0, std::vector<wire::Result>(reads, TextResult("$-1\r\n")));
  Settle();
  ASSERT_EQ(link->writes.size(), 1u);
  EXPECT_EQ(wire::DecodeBatch(link->writes[0])->ops[0].commands[0][2], "2");
}

}  // namespace
}  // namespace kdb::routing
