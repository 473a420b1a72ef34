// A group with a full disk refuses writes, and its sessions stay in order.
#include <gmock/gmock.h>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using wire::BatchCode;

class RouterFullDisk : public RouterFixture {};

TEST_F(RouterFullDisk, AFullDiskAnswersOomAndKeepsTheNumber) {
  ScriptedLink& link = Ready();
  Send("incr n");
  Settle();
  link.Refused(0, BatchCode::kDiskFull);
  Settle();
  auto replies = TakeReplies();
  ASSERT_EQ(replies.size(), 1u);
  EXPECT_THAT(replies[0], HasSubstr("incr n: -OOM"));
  // The next write gets the unused number. An empty batch may try that number first.
  Send("incr m");
  RunFor(500 * kMs);
  size_t last = link.writes.size() - 1;
  while (last > 1 && Commands(link.writes[last]).empty()) --last;
  EXPECT_THAT(Commands(link.writes[last]), ElementsAre("incr m"));
  EXPECT_EQ(link.Head(last).seq, link.Head(0).seq);
  link.Executed(last, {TextResult(":1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("incr m: :1"));
}

TEST_F(RouterFullDisk, WithoutASessionAFullDiskAnswersOomAndReadsGoOn) {
  router_->SetCatalog(TableOf(1, {{1, 0, 1023}}));
  ClientHandle other;
  Send("incr n");
  Send("get k", other);
  Settle();
  ScriptedLink& link = *links_.Of(1);
  link.handler.OnSessionRefused(link.opens.back(), BatchCode::kDiskFull, {});
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("incr n: -OOM")));
  link.ReadExecuted(0, {TextResult("$-1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("get k: $-1"));
  Send("incr m");
  RunFor(500 * kMs);
  EXPECT_TRUE(links_.IsOpen(&link));
  ASSERT_EQ(link.opens.size(), 2u);
  link.Opened(7);
  Settle();
  EXPECT_THAT(Commands(link.writes[0]), ElementsAre("incr m"));
}

TEST_F(RouterFullDisk, AFullMemberThatKnowsNoLeaderIsLeft) {
  router_->SetCatalog(TableOf(1, {{1, 0, 1023}}));
  Send("incr n");
  Settle();
  ScriptedLink& first = *links_.Of(1);
  const std::string first_address = first.address;
  first.handler.OnSessionRefused(first.opens.back(), BatchCode::kFullNoLeader, {});
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("incr n: -OOM")));
  Send("incr m");
  Settle();
  ScriptedLink& second = *links_.Of(1);
  const std::string second_address = second.address;
  EXPECT_NE(second_address, first_address);
  second.Opened(7);
  Settle();
  second.Refused(0, BatchCode::kFullNoLeader);
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("incr m: -OOM")));
  Send("incr o");
  Settle();
  EXPECT_NE(links_.Of(1)->address, second_address);
}

TEST_F(RouterFullDisk, AFullDiskAnswersWhatWaitsBehindABatchInDoubt) {
  ScriptedLink& old = Ready();
  Send("incr doubtful");
  Settle();
  old.handler.OnLeaderChanged("1b");
  Settle();
  ScriptedLink& next = *links_.Of(1);
  Send("incr waits");
  next.Refused(0, BatchCode::kDiskFull);
  Settle();
  auto replies = TakeReplies();
  ASSERT_EQ(replies.size(), 1u);
  EXPECT_THAT(replies[0], HasSubstr("incr waits: -OOM"));
  RunFor(500 * kMs);
  size_t last = next.writes.size() - 1;
  EXPECT_THAT(Commands(next.writes[last]), ElementsAre("incr doubtful"));
  next.Executed(last, {TextResult(":1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("incr doubtful: :1"));
}

}  // namespace
}  // namespace kdb::routing
