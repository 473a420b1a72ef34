// Scripts that the router tries as reads: when it does, and the order of their clients' commands.
#include <gmock/gmock.h>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::StartsWith;

class RouterTriesTest : public RouterFixture {
 protected:
  // Without pauses, every script is tried whenever its client's order allows it.
  void SetUp() override { Begin({.first = 0, .longest = 0}); }

  void Begin(const TryPauses& pauses) {
    router_.reset();
    Make({.try_pauses = pauses}, links_);
    Ready();
  }
  void SendAll(const std::vector<std::string_view>& lines) {
    for (const std::string_view line : lines) Send(line);
    Settle();
  }
  void AnswerRead(size_t batch, std::vector<wire::Result> results) {
    link().ReadExecuted(batch, std::move(results));
    Settle();
  }
  ScriptedLink& link() { return *links_.Of(1); }

  const wire::Result zero_ = TextResult(":0\r\n");
  const wire::Result writes_ = CodeResult(wire::ResultCode::kByIndex);
  const RouterMetrics counted_{metrics_};
};

TEST_F(RouterTriesTest, AScriptThatWritesNothingSendsNoWriteBatch) {
  SendAll({"eval s 1 a", "fcall f 1 a", "get a"});
  EXPECT_THAT(Commands(link().reads.at(0).second), ElementsAre("eval s", "fcall f", "get a"));
  AnswerRead(0, {zero_, zero_, zero_});
  EXPECT_THAT(TakeReplies(), ElementsAre("eval s 1 a: :0", "fcall f 1 a: :0", "get a: :0"));
  EXPECT_THAT(link().writes, IsEmpty());
  EXPECT_EQ(counted_.tries_answered.Value(), 2);
}

TEST_F(RouterTriesTest, WhatFollowsAFailedTryIsDoneAgainAfterIt) {
  SendAll({"get a", "eval s 1 a", "get b", "eval t 1 c", "set d 1"});
  EXPECT_THAT(link().writes, IsEmpty());
  AnswerRead(0, {zero_, writes_, zero_, zero_});
  EXPECT_THAT(TakeReplies(), ElementsAre("get a: :0"));
  EXPECT_THAT(Commands(link().writes.at(0)), ElementsAre("eval s"));
  link().Executed(0);
  Settle();
  EXPECT_THAT(Commands(link().reads.at(1).second), ElementsAre("get b"));
  AnswerRead(1, {zero_});
  EXPECT_THAT(Commands(link().writes.at(1)), ElementsAre("eval t", "set d"));
  EXPECT_EQ(counted_.tries_logged.Value(), 2);
}

TEST_F(RouterTriesTest, BehindAWriteAScriptSharesItsEntry) {
  SendAll({"set a 1", "eval s 1 b"});
  EXPECT_THAT(Commands(link().writes.at(0)), ElementsAre("set a", "eval s"));
  EXPECT_THAT(link().reads, IsEmpty());
}

TEST_F(RouterTriesTest, AScriptThatHoldsUpWritesIsLeftToTheLog) {
  Begin({.first = 1});
  SendAll({"eval s 1 a"});
  link().Executed(0);
  SendAll({"eval s 1 a", "set a 1"});
  AnswerRead(0, {zero_});
  link().Executed(1);
  SendAll({"eval s 1 a", "set a 1"});
  EXPECT_THAT(Commands(link().writes.at(2)), ElementsAre("eval s", "set a"));
}

TEST_F(RouterTriesTest, ATryBehindARefusedReadDoesNotCount) {
  SendAll({"get a", "eval s 1 b"});
  AnswerRead(0, {CodeResult(wire::ResultCode::kFrozen), zero_});
  EXPECT_THAT(TakeReplies(), IsEmpty());
  EXPECT_THAT(link().writes, IsEmpty());
  RunFor(10 * kMs);
  AnswerRead(1, {zero_});
  EXPECT_THAT(Commands(link().writes.at(0)), ElementsAre("eval s"));
}

TEST_F(RouterTriesTest, EveryOtherResultLeadsToTheLogOnce) {
  wire::Result unknown_to_server = TextResult("-ERR 'eval' cannot run here\r\n");
  unknown_to_server.code = wire::ResultCode::kFailed;
  size_t batch = 0;
  for (const wire::Result& result :
       {unknown_to_server, CodeResult(wire::ResultCode::kFrozen),
        CodeResult(wire::ResultCode::kMoved, 2, 2), CodeResult(wire::ResultCode::kLate)}) {
    SendAll({"eval s 1 a"});
    AnswerRead(batch, {result});
    link().Executed(batch++);
    Settle();
    EXPECT_THAT(TakeReplies(), ElementsAre("eval s 1 a: +OK"));
    EXPECT_EQ(link().writes.size(), batch);
  }
}

TEST_F(RouterTriesTest, AScriptThatTheLogRefusedIsNotTried) {
  SendAll({"set b 1", "eval s 1 a"});
  link().Executed(0, {zero_, CodeResult(wire::ResultCode::kFrozen)});
  RunFor(10 * kMs);
  EXPECT_THAT(Commands(link().writes.at(1)), ElementsAre("eval s"));
  EXPECT_THAT(link().reads, IsEmpty());
}

TEST_F(RouterTriesTest, LaterCommandsWaitForATryWhoseSlotHasMoved) {
  SendAll({"eval s 1 a"});
  router_->SetCatalog(TableOf(2, {{1, 1, 0}, {2, 0, 1023, 2}}));
  SendAll({"set a 1"});
  EXPECT_EQ(links_.Of(2), nullptr);
  AnswerRead(0, {CodeResult(wire::ResultCode::kMoved, 2, 2)});
  RunFor(10 * kMs);
  links_.Of(2)->Opened(8);
  Settle();
  EXPECT_THAT(Commands(links_.Of(2)->writes.at(0)), ElementsAre("eval s", "set a"));
}

TEST_F(RouterTriesTest, TheNextLeaderGetsTheTryBeforeLaterWrites) {
  SendAll({"eval s 1 a", "set a 1"});
  link().ReadRefused(0, wire::BatchCode::kNotLeader, "1b");
  RunFor(50 * kMs);
  ASSERT_EQ(link().address, "1b");
  EXPECT_THAT(link().writes, IsEmpty());
  AnswerRead(0, {writes_});
  EXPECT_THAT(Commands(link().writes.at(0)), ElementsAre("eval s", "set a"));
}

TEST_F(RouterTriesTest, OnlyAScriptInTheLogHasAnUnknownOutcome) {
  SendAll({"eval s 1 a"});
  AnswerRead(0, {writes_});
  ClientHandle other;
  Send("eval t 1 a", other);
  RunFor(11'000 * kMs);
  EXPECT_THAT(TakeReplies(),
              ElementsAre(StartsWith("eval s 1 a: -UNKNOWN"), StartsWith("eval t 1 a: -TIMEOUT")));
}

TEST_F(RouterTriesTest, ATryThatTimedOutNeverReachesTheLog) {
  router_.reset();
  Make({.deadline = 100 * kMs, .try_pauses = {.first = 0}}, links_);
  Ready();
  SendAll({"eval s 1 a"});
  RunFor(110 * kMs);
  AnswerRead(0, {writes_});
  EXPECT_THAT(TakeReplies(), ElementsAre(StartsWith("eval s 1 a: -TIMEOUT")));
  EXPECT_THAT(link().writes, IsEmpty());
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterTriesTest, TheScriptOfAClientThatLeftStillWrites) {
  SendAll({"eval s 1 a"});
  router_->Forget(client_);
  AnswerRead(0, {writes_});
  EXPECT_THAT(Commands(link().writes.at(0)), ElementsAre("eval s"));
}

TEST_F(RouterTriesTest, OnlyAReadWithAScriptMayBeDeferredToTheLog) {
  SendAll({"eval_ro s 1 a", "fcall_ro f 1 a", "eval s 1 a", "get a"});
  std::vector<bool> may_defer;
  const wire::Batch batch = wire::DecodeBatch(link().reads.at(0).second).value();
  for (const wire::Op& op : batch.ops) may_defer.push_back(op.may_defer);
  EXPECT_THAT(may_defer, ElementsAre(true, true, false, false));
}

TEST_F(RouterTriesTest, ADeferredReadGoesThroughTheLogInItsOrder) {
  const wire::Result deferred = CodeResult(wire::ResultCode::kDeferred);
  Begin({.first = 0});
  SendAll({"eval_ro s 1 a", "eval_ro t 1 a", "get a"});
  AnswerRead(0, {deferred, deferred, zero_});
  EXPECT_THAT(TakeReplies(), IsEmpty());
  EXPECT_THAT(Commands(link().writes.at(0)), ElementsAre("eval_ro s", "eval_ro t"));
  link().Executed(0);
  Settle();
  AnswerRead(1, {zero_});
  EXPECT_THAT(TakeReplies(), ElementsAre("eval_ro s 1 a: +OK", "eval_ro t 1 a: +OK", "get a: :0"));
}

TEST_F(RouterTriesTest, ADeferredReadIsAReadAgainIfTheDisksAreFull) {
  SendAll({"eval_ro s 1 a"});
  AnswerRead(0, {CodeResult(wire::ResultCode::kDeferred)});
  link().Refused(0, wire::BatchCode::kDiskFull);
  Settle();
  AnswerRead(1, {zero_});
  EXPECT_THAT(TakeReplies(), ElementsAre("eval_ro s 1 a: :0"));
}

}  // namespace
}  // namespace kdb::routing
