// Large replies wait for room in the proxy, and keep their order.
#include <optional>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

class RouterRoom : public RouterFixture {
 protected:
  static constexpr int64_t kLimit = 100'000;

  void SetUp() override {
    RouterOptions options;
    options.reply_room = &room_;
    Make(options, links_);
  }
  void TearDown() override { router_.reset(); }
  static std::string BulkOf(size_t bytes) {
    return "$" + std::to_string(bytes) + "\r\n" + std::string(bytes, 'v') + "\r\n";
  }

  ReplyRoom room_{kLimit};
  const std::string large_ = BulkOf(60'000);
  ClientHandle other_;
};

TEST_F(RouterRoom, ALargeReplyIsReadAgainWhenThereIsRoomAndOthersGoOn) {
  ScriptedLink& link = Ready();
  room_.NoteUnread(kLimit);
  Send("get big");
  Send("get behind");
  Send("get small", other_);
  Settle();
  link.ReadExecuted(0, {TextResult(large_), TextResult(":1\r\n"), TextResult(":2\r\n")});
  Send("set big later");
  RunFor(100 * kMs);
  EXPECT_EQ(TakeReplies(), Replies{"get small: :2"});
  EXPECT_EQ(room_.waiting(), 1);
  EXPECT_EQ(link.reads.size(), 1U);
  EXPECT_TRUE(link.writes.empty());

  room_.NoteUnread(-kLimit);
  RunFor(5 * kMs);
  ASSERT_EQ(link.reads.size(), 2U);
  room_.NoteUnread(kLimit);  // the read keeps the room that it got
  link.ReadExecuted(1, {TextResult(large_), TextResult(":3\r\n")});
  Settle();
  EXPECT_EQ(TakeReplies(), (Replies{"get big: " + Flat(large_), "get behind: :3"}));
  EXPECT_EQ(link.writes.size(), 1U);
}

TEST_F(RouterRoom, AReadThatGetsNoRoomEndsAtItsDeadline) {
  ScriptedLink& link = Ready();
  room_.NoteUnread(kLimit);
  Send("get big");
  Settle();
  link.ReadExecuted(0, {TextResult(large_)});
  RunFor(10'010 * kMs);
  ASSERT_EQ(replies_.size(), 1U);
  EXPECT_TRUE(replies_[0].starts_with("get big: -TIMEOUT")) << replies_[0];
  EXPECT_EQ(room_.waiting(), 0);
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterRoom, OneClientAtATimeMayOverdrawAlsoForItsEarlierCommands) {
  std::optional<ReplyRoom::Claim> first(std::in_place), earlier(std::in_place);
  ReplyRoom::Claim second;
  EXPECT_TRUE(room_.Extend(*first, 2 * kLimit, {&client_, 5}, false));
  EXPECT_FALSE(room_.Extend(second, 1, {&other_, 1}, false));
  EXPECT_FALSE(room_.Extend(second, 1, {&client_, 6}, false));
  EXPECT_TRUE(room_.Extend(*first, kLimit, {&client_, 5}, true));
  EXPECT_TRUE(room_.Extend(*earlier, kLimit, {&client_, 4}, true));
  first.reset();
  earlier.reset();
  EXPECT_FALSE(room_.Extend(second, 1, {&other_, 1}, true));
  EXPECT_TRUE(room_.Extend(second, 2 * kLimit, {&other_, 1}, false));
}

}  // namespace
}  // namespace kdb::routing
