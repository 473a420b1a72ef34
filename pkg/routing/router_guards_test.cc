// Reads that may kill a server, and replies that are too large for the proxy.
#include "pkg/routing/router_errors.h"
#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

class RouterGuards : public RouterFixture {
 protected:
  static constexpr size_t kMostReplyBytes = 1000;

  void SetUp() override { Make({.max_reply_bytes = kMostReplyBytes}, links_); }

  // Ends the link, and returns the next one. Its member has said nothing yet.
  ScriptedLink& Break(const absl::Status& why = absl::UnavailableError("reset")) {
    links_.level = 0;
    links_.Of(1)->handler.OnBroken(why);
    loop_.RunUntil([this] { return links_.Of(1) != nullptr; }, std::chrono::seconds(1));
    Settle();
    return *links_.Of(1);
  }
};

TEST_F(RouterGuards, AReadIsNotSentToAThirdServerAfterTwoHaveDied) {
  Ready();
  Send("mget a b c");
  Send("get d");
  Settle();
  ScriptedLink& second = Break();
  EXPECT_EQ(Commands(second.reads.at(0).second), (Replies{"mget a", "get d"}));
  second.handler.OnApplyLevel(shard::kFinalized.groups);
  ScriptedLink& third = Break();
  EXPECT_EQ(TakeReplies(), Replies{"mget a b c: " + Flat(SuspectReadReply(1))});
  EXPECT_EQ(Commands(third.reads.at(0).second), Replies{"get d"});
  third.ReadExecuted(0, {TextResult(":1\r\n")});
  EXPECT_EQ(TakeReplies(), Replies{"get d: :1"});
}

TEST_F(RouterGuards, MembersThatAreDownOrSilentDoNotCountAgainstARead) {
  Ready();
  Send("mget a b c");
  Settle();
  Break();
  Break().handler.OnApplyLevel(shard::kFinalized.groups);
  Break(absl::DeadlineExceededError("no answer")).ReadExecuted(0, {TextResult(":1\r\n")});
  EXPECT_EQ(TakeReplies(), Replies{"mget a b c: :1"});
}

TEST_F(RouterGuards, AReplyAboveTheLimitBecomesAnError) {
  ScriptedLink& link = Ready();
  const std::string large = "+" + std::string(kMostReplyBytes, 'v') + "\r\n";
  Send("get a");
  Settle();
  link.ReadExecuted(0, {TextResult(large)});
  Send("getdel a");
  Settle();
  link.Executed(0, {TextResult(large)});
  EXPECT_EQ(TakeReplies(), (Replies{"get a: " + Flat(kLargeReadReply),
                                    std::string("getdel a: -") + kLargeWriteText}));
}

}  // namespace
}  // namespace kdb::routing
