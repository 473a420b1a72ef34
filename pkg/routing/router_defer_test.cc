// Ops that a group leaves for a later entry, the texts of scripts, and replies behind a fence.
#include <gmock/gmock.h>

#include <array>

#include "pkg/base/sha1.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class RouterDefer : public RouterFixture {
 protected:
  void SetUp() override {
    Make({.script_texts = &texts_}, links_);
    link_ = &Ready();
  }
  // Answers the newest batch.
  void Answer(std::vector<wire::Result> results = {}) {
    link_->Executed(link_->writes.size() - 1, std::move(results));
    Settle();
  }
  std::vector<std::string> Newest() {
    Settle();
    return Commands(link_->writes.back());
  }
  wire::Op NewestOp() {
    Settle();
    return wire::DecodeBatch(link_->writes.back())->ops.back();
  }

  const wire::Result ok_ = TextResult("+OK\r\n");
  const wire::Result deferred_ = CodeResult(wire::ResultCode::kDeferred);
  const wire::Result frozen_ = CodeResult(wire::ResultCode::kFrozen);
  ScriptTexts texts_;
  ScriptedLink* link_ = nullptr;
  ClientHandle other_;
};

TEST_F(RouterDefer, DeferredOpsGoAgainAtOnceAndNoReadOfTheirClientPassesThem) {
  for (const char* text : {"set a 1", "set b 1", "set c 1", "mget d e"}) Send(text);
  EXPECT_TRUE(NewestOp().may_defer);
  Answer({ok_, deferred_, frozen_});
  EXPECT_THAT(Newest(), ElementsAre("set b", "set c"));
  EXPECT_TRUE(NewestOp().resume);
  EXPECT_THAT(link_->reads, IsEmpty());
  Answer();
  EXPECT_THAT(TakeReplies(), ElementsAre("set a 1: +OK", "set b 1: +OK", "set c 1: +OK"));
  EXPECT_EQ(link_->reads.size(), 1);
}

TEST_F(RouterDefer, OtherClientsGoBeforeTheOneThatFilledTheEntry) {
  for (const char* text : {"eval slow 1 a", "eval slow 1 b", "eval slow 1 c"}) Send(text);
  Send("set d 1", other_);
  Settle();
  Answer({ok_, deferred_, frozen_, frozen_});
  EXPECT_THAT(Newest(), ElementsAre("set d", "eval slow", "eval slow"));
}

TEST_F(RouterDefer, NewConnectionsDoNotStarveAClientThatFilledAnEntry) {
  std::array<ClientHandle, 4> newcomers;
  for (const char* text : {"set a 1", "set b 1"}) Send(text);
  Settle();
  std::vector<std::string> leaders;
  for (ClientHandle& newcomer : newcomers) {
    Send("set new 1", newcomer);
    Answer({ok_, deferred_});
    leaders.push_back(Newest().front());
  }
  EXPECT_THAT(leaders, ElementsAre("set new", "set new", "set new", "set b"));
}

TEST_F(RouterDefer, ReadsDoNotWaitAgainBehindScriptsThatDidNotFit) {
  Send("eval_ro slow 1 a");
  Send("eval_ro slow 1 b");
  Send("get c", other_);
  Settle();
  const wire::Result again = CodeResult(wire::ResultCode::kByIndex);
  link_->ReadExecuted(0, {ok_, again, again});
  Settle();
  EXPECT_THAT(Commands(link_->reads.at(1).second), ElementsAre("get c"));
  EXPECT_THAT(Commands(link_->reads.at(2).second), ElementsAre("eval_ro slow"));
}

TEST_F(RouterDefer, NeitherABadScriptNorARefusedTransactionChangesTheTexts) {
  Send("eval good 1 a");
  Send("eval bad 1 a");
  Settle();
  Answer({ok_, TextResult("-ERR Error compiling script (new function): user_script:1\r\n")});
  EXPECT_EQ(texts_.Find(Sha1Hex("bad")), nullptr);
  router_->SetCatalog(TableOf(2, {{1, 0, 511}, {2, 512, 1023, 9}}));
  std::vector<QueuedCommand> flush(1);
  flush[0].command = redis::FindByFullName("script|flush");
  for (const char* word : {"script", "flush"}) flush[0].args.Add(word);
  router_->SubmitTransaction(
      std::move(flush), {}, resp::Version::kResp2, client_,
      [](const std::string& reply) { EXPECT_TRUE(reply.starts_with("-CROSSSLOT")); });
  EXPECT_NE(texts_.Find(Sha1Hex("good")), nullptr);
}

TEST_F(RouterDefer, AScriptWaitsForEarlierReadsOfAnyKey) {
  for (const char* text : {"set page x", "get page", "eval load 1 lock"}) Send(text);
  EXPECT_THAT(Newest(), ElementsAre("set page", "get page"));
  Answer({ok_, CodeResult(wire::ResultCode::kByIndex)});
  EXPECT_EQ(link_->writes.size(), 1);
  link_->ReadExecuted(0, {ok_});
  EXPECT_THAT(Newest(), ElementsAre("eval load"));
}

TEST_F(RouterDefer, AGroupThatLacksAScriptGetsItsText) {
  const std::string evalsha = "evalsha " + Sha1Hex("text") + " 1 a";
  Send(evalsha);
  EXPECT_FALSE(NewestOp().has_script_texts);
  Answer();
  Send("eval text 1 b");
  Settle();
  Answer();
  Send(evalsha);
  EXPECT_TRUE(NewestOp().has_script_texts);
  Answer({deferred_});
  EXPECT_THAT(NewestOp().commands[0], ElementsAre("eval", "text", "1", "a"));
  EXPECT_FALSE(NewestOp().has_script_texts);
}

TEST_F(RouterDefer, AReadOnlyScriptBringsItsTextUntilScriptsAreFlushed) {
  Send("eval_ro text 1 a");
  Send("evalsha_ro " + Sha1Hex("text") + " 1 a");
  Settle();
  EXPECT_THAT(Commands(link_->reads.at(0).second), ElementsAre("eval_ro text", "eval_ro text"));
  Send("script flush");
  EXPECT_EQ(texts_.count(), 0);
}

TEST_F(RouterDefer, WithSeveralGroupsTheReplyOfAPublisherWaitsForItsFence) {
  std::vector<Task> fences;
  router_->SetFence([&fences](uint64_t, Task then) { fences.push_back(std::move(then)); });
  const wire::Result published{.code = wire::ResultCode::kPublished, .reply = ":0\r\n"};
  Send("eval publish 0");
  Settle();
  Answer({published});
  EXPECT_THAT(TakeReplies(), ElementsAre("eval publish 0: :0"));
  router_->SetCatalog(TableOf(2, {{1, 0, 511}, {2, 512, 1023, 9}}));
  Send("eval publish 0");
  Send("eval publish 0", other_);
  Settle();
  Answer({published, published});
  EXPECT_THAT(TakeReplies(), IsEmpty());
  router_->Forget(other_);
  for (Task& then : fences) then();
  EXPECT_THAT(TakeReplies(), ElementsAre("eval publish 0: :0"));
}

TEST(ScriptTextsTest, ForgetsTheLeastRecentlyUsed) {
  ScriptTexts texts(/*max_bytes=*/600);
  texts.Add("one");
  texts.Add("two");
  EXPECT_NE(texts.Find(Sha1Hex("one")), nullptr);
  texts.Add("three");
  EXPECT_EQ(texts.Find(Sha1Hex("two")), nullptr);
  EXPECT_EQ(texts.Find(Sha1Hex("one"))->source, "one");
  EXPECT_EQ(texts.count(), 2);
}

}  // namespace
}  // namespace kdb::routing
