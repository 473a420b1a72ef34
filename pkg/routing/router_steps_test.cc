// Ops that take several steps, writes that wait for a copy, and the keys that scripts have used.
#include <gmock/gmock.h>

#include "pkg/redis/changed_keys.h"
#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class RouterSteps : public RouterFixture {
 protected:
  void SetUp() override {
    Make({.deadline = 500 * kMs}, links_);
    link_ = &Ready();
  }
  // Answers the newest batch.
  void Answer(std::vector<wire::Result> results = {}) {
    Settle();
    link_->Executed(link_->writes.size() - 1, std::move(results));
    Settle();
  }
  std::vector<std::string> Newest() { return Commands(link_->writes.back()); }
  wire::Op NewestOp() { return wire::DecodeBatch(link_->writes.back())->ops.back(); }
  static wire::Result Unfinished(std::string_view cursor) {
    return {.code = wire::ResultCode::kUnfinished, .reply = cursor};
  }

  const wire::Result ok_ = TextResult("+OK\r\n");
  const wire::Result held_ = CodeResult(wire::ResultCode::kHeld);
  const wire::Result frozen_ = CodeResult(wire::ResultCode::kFrozen);
  ScriptedLink* link_ = nullptr;
  ClientHandle other_;
  ClientHandle third_;
};

TEST_F(RouterSteps, EachStepHasTheLastCursorAndADeadlineOfItsOwn) {
  Send("rename a b");
  for (const char* cursor : {"1", "2", "3", "4"}) {
    RunFor(300 * kMs);
    Answer({Unfinished(cursor)});
    EXPECT_EQ(NewestOp().cursor, cursor);
  }
  EXPECT_THAT(TakeReplies(), IsEmpty());
  Answer();
  EXPECT_THAT(TakeReplies(), ElementsAre("rename a b: +OK"));
  Send("rename a b");
  Settle();
  EXPECT_THAT(NewestOp().cursor, IsEmpty());
}

TEST_F(RouterSteps, OtherClientsGoBetweenStepsButItsOwnLaterCommandsDoNot) {
  Send("rename a b");
  Send("set c 1");
  Send("set d 1", other_);
  Answer({Unfinished("1"), frozen_, frozen_});
  EXPECT_THAT(Newest(), ElementsAre("set d", "rename a"));
  Send("mget b e");
  Answer({ok_, Unfinished("2")});
  EXPECT_THAT(link_->reads, IsEmpty());
  Answer();
  EXPECT_THAT(Newest(), ElementsAre("set c"));
  Answer();
  EXPECT_THAT(TakeReplies(), ElementsAre("set d 1: +OK", "rename a b: +OK", "set c 1: +OK"));
}

TEST_F(RouterSteps, ARemovalThatHasBegunNeverClaimsThatNothingWasExecuted) {
  for (const wire::Result& end : {CodeResult(wire::ResultCode::kLate),
                                  wire::Result{wire::ResultCode::kFailed, "-OOM full\r\n"}}) {
    Send("zremrangebyrank z 0 9");
    Answer({Unfinished("1")});
    Answer({end});
    EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr(": -UNKNOWN part of the command")));
    Send("rename a b");
    Answer({Unfinished("1")});
    Answer({end});
    EXPECT_THAT(TakeReplies(), ElementsAre(::testing::Not(HasSubstr("UNKNOWN"))));
  }
}

TEST_F(RouterSteps, WritesThatWaitForACopyRestAndLeaveTheirSlotOpen) {
  Send("zadd {a}z 1 m");
  Send("zadd {a}z 2 m", third_);
  Send("set {a}k 1", other_);
  Answer({held_, frozen_, frozen_});
  EXPECT_THAT(Newest(), ElementsAre("set {a}k"));
  Answer();
  RunFor(20 * kMs);
  EXPECT_THAT(Newest(), ElementsAre("zadd {a}z", "zadd {a}z"));
  const size_t batches = link_->writes.size();
  Answer({held_, frozen_});
  EXPECT_EQ(link_->writes.size(), batches) << "the second one rests without a trip of its own";
  RunFor(20 * kMs);
  Answer();
  EXPECT_THAT(TakeReplies(),
              ElementsAre("set {a}k 1: +OK", "zadd {a}z 1 m: +OK", "zadd {a}z 2 m: +OK"));
}

TEST_F(RouterSteps, APipelineThatHasWaitedForACopyGoesOnInOneBatch) {
  for (const char* text : {"zadd z 1 m", "zadd z 2 m", "zadd z 3 m"}) Send(text);
  Answer({held_, frozen_, frozen_});
  RunFor(20 * kMs);
  EXPECT_THAT(Newest(), ElementsAre("zadd z"));
  Answer();
  EXPECT_THAT(Newest(), ElementsAre("zadd z", "zadd z"));
}

TEST_F(RouterSteps, AStepThatFollowedAHeldWriteGoesFirst) {
  Send("rename a b");
  Send("eval push 1 a", other_);
  Send("eval push 1 a", third_);
  Answer({Unfinished("1"), frozen_, frozen_});
  EXPECT_THAT(Newest(), ElementsAre("dbsize", "eval push", "eval push", "rename a"));
  Answer({ok_, held_, frozen_, frozen_});
  EXPECT_THAT(Newest(), ElementsAre("rename a", "eval push"));
}

TEST_F(RouterSteps, TheTimeoutOfSuchAWriteNamesTheCopy) {
  Send("zadd z 1 m");
  RunFor(490 * kMs);
  Answer({held_});
  RunFor(10 * kMs);
  EXPECT_THAT(TakeReplies(),
              ElementsAre(AllOf(HasSubstr("-TIMEOUT"), HasSubstr("is being renamed or copied"))));
}

TEST_F(RouterSteps, AListenerGetsTheKeysOfAScriptBeforeItsReply) {
  client_.ReportScriptKeys([this](const redis::ScriptKeys& keys) {
    replies_.emplace_back(redis::ReadKeyList(keys.read).at(0));
  });
  Send("set a 1");
  Settle();
  EXPECT_FALSE(NewestOp().reports_keys);
  Answer();
  Send("eval text 1 a");
  Settle();
  EXPECT_TRUE(NewestOp().reports_keys);
  std::string read;
  redis::AddToKeyList(read, "undeclared");
  const std::string report = redis::EncodeScriptKeys({.read = read});
  Answer({{.reply = ":1\r\n", .script_keys = report}});
  EXPECT_THAT(TakeReplies(), ElementsAre("set a 1: +OK", "undeclared", "eval text 1 a: :1"));
}

}  // namespace
}  // namespace kdb::routing
