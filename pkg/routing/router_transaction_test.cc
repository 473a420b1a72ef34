// Transactions: one op of one group, never executed twice.
#include <gmock/gmock.h>

#include "pkg/routing/router_fixture_test.h"
#include "pkg/wire/limits.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using wire::BatchCode;

constexpr char kCrossSlot[] =
    "exec: -CROSSSLOT Keys are in different shard groups; give them the same {hash tag}, or use "
    "one of the databases 1 to 15";

class RouterTransaction : public RouterFixture {
 protected:
  // One reply, "exec: <reply>".
  void Exec(const std::vector<std::string>& texts, std::vector<WatchedKey> watches,
            ClientHandle& client) {
    std::vector<QueuedCommand> commands;
    for (const std::string& text : texts) {
      std::vector<std::string> words = absl::StrSplit(text, ' ');
      QueuedCommand& queued = commands.emplace_back();
      queued.command = redis::FindCommand(words[0]);
      for (const std::string& word : words) queued.args.Add(word);
    }
    router_->SubmitTransaction(
        std::move(commands), std::move(watches), resp::Version::kResp2, client,
        [this](const std::string& reply) { replies_.push_back("exec: " + Flat(reply)); });
  }
  void Exec(const std::vector<std::string>& texts, std::vector<WatchedKey> watches = {}) {
    Exec(texts, std::move(watches), client_);
  }
  void TwoGroups() { router_->SetCatalog(TableOf(2, {{1, 0, 511}, {2, 512, 1023, 9}})); }

  const std::string low_ = KeyIn(0, 511);
  const std::string low2_ = KeyIn(0, 511, 1);
  const std::string high_ = KeyIn(512, 1023);
  ClientHandle other_;
};

TEST_F(RouterTransaction, IsOneOpWithAllItsCommandsAndWatches) {
  ScriptedLink& link = Ready();
  Exec({"set " + low_ + " 1", "mget " + high_ + " " + low_}, {{low2_, 77}});
  Settle();
  ASSERT_EQ(link.writes.size(), 1u);
  const wire::Batch batch = *wire::DecodeBatch(link.writes[0]);
  ASSERT_EQ(batch.ops.size(), 1u);
  const wire::Op& op = batch.ops[0];
  EXPECT_EQ(op.kind, wire::OpKind::kMulti);
  EXPECT_THAT(op.slots, ::testing::UnorderedElementsAre(shard::SlotOf(low_), shard::SlotOf(low2_),
                                                        shard::SlotOf(high_)));
  ASSERT_EQ(op.commands.size(), 2u);
  EXPECT_THAT(op.commands[0], ElementsAre("set", low_, "1"));
  EXPECT_THAT(op.commands[1], ElementsAre("mget", high_, low_));
  ASSERT_EQ(op.watches.size(), 1u);
  EXPECT_EQ(op.watches[0].key, low2_);
  EXPECT_EQ(op.watches[0].rev, 77u);
  link.Executed(0, {TextResult("*2\r\n+OK\r\n*2\r\n$-1\r\n$1\r\n1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("exec: *2 +OK *2 $-1 $1 1"));
  // The next op is an ordinary one.
  Send("set a 1");
  Settle();
  EXPECT_EQ(wire::DecodeBatch(link.writes[1])->ops[0].kind, wire::OpKind::kSingle);
  EXPECT_THAT(wire::DecodeBatch(link.writes[1])->ops[0].watches, IsEmpty());
}

TEST_F(RouterTransaction, OneThatOnlyReadsStaysOutOfTheLog) {
  ScriptedLink& link = Ready();
  Exec({"get a", "get b"}, {{"c", 1}});
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_EQ(wire::DecodeBatch(link.reads[0].second)->ops[0].kind, wire::OpKind::kMulti);
  link.ReadExecuted(0, {TextResult("*-1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("exec: *-1"));
}

TEST_F(RouterTransaction, KeepsItsPlaceAmongItsClientsCommands) {
  ScriptedLink& link = Ready();
  Send("set a 1");
  Exec({"get a"});  // does not ride
  Exec({"set a 2"});
  Settle();
  EXPECT_THAT(Commands(link.writes.at(0)), ElementsAre("set a"));
  EXPECT_THAT(link.reads, IsEmpty());
  link.Executed(0);
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_EQ(link.writes.size(), 1u);
  link.ReadExecuted(0, {TextResult("*1\r\n$1\r\n1\r\n")});
  Settle();
  EXPECT_EQ(link.writes.size(), 2u);
}

TEST_F(RouterTransaction, KeysOfTwoGroupsAreRefused) {
  TwoGroups();
  Exec({"set " + low_ + " 1", "set " + high_ + " 1"});
  Exec({"set " + low_ + " 1"}, {{high_, 5}});
  Exec({"mget " + low_ + " " + high_});
  EXPECT_THAT(TakeReplies(), ElementsAre(kCrossSlot, kCrossSlot, kCrossSlot));
  Settle();
  EXPECT_TRUE(links_.links.empty());
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterTransaction, AMessageIsPublishedWhereTheKeysAre) {
  TwoGroups();
  Exec({"publish " + low_ + " x", "set " + high_ + " 1"});
  Exec({"publish c x"});
  EXPECT_THAT(TakeReplies(), IsEmpty()) << "not refused";
}

TEST_F(RouterTransaction, WhatLooksAtAllKeysNeedsOneGroupWithAllSlots) {
  ScriptedLink& link = Ready();
  Exec({"set a 1", "dbsize"});
  Exec({"scan 0"}, {}, other_);
  Settle();
  EXPECT_EQ(wire::DecodeBatch(link.writes.at(0))->ops[0].slots.size(), shard::kSlots);
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_TRUE(wire::OfWalks(link.reads[0].first));
  TwoGroups();
  Exec({"dbsize"}, {}, warm_);
  EXPECT_THAT(TakeReplies(), ElementsAre(kCrossSlot));
}

TEST_F(RouterTransaction, SlotsThatMoveApartWhileItWaitsRefuseIt) {
  ScriptedLink& one = Ready();
  Exec({"set " + low_ + " 1", "set " + high_ + " 1"});
  Settle();
  one.Executed(0, {CodeResult(wire::ResultCode::kMoved, 2, 9)});
  TwoGroups();
  RunFor(30 * kMs);
  EXPECT_THAT(TakeReplies(), ElementsAre(kCrossSlot));
  EXPECT_EQ(one.writes.size(), 1u);
  EXPECT_EQ(links_.Of(2), nullptr);
  links_.Of(1)->ReadExecuted(0, {});  // the probes
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterTransaction, WaitsForAnOwnerOfEachSlot) {
  router_->SetCatalog(TableOf(1, {{1, 0, 511}}));
  Exec({"set " + low_ + " 1", "set " + high_ + " 1"});
  Settle();
  EXPECT_TRUE(links_.links.empty());
  EXPECT_THAT(TakeReplies(), IsEmpty());
  router_->SetCatalog(TableOf(2, {{1, 0, 1023}}));
  Settle();
  EXPECT_EQ(links_.Of(1)->opens.size(), 1u);
}

TEST_F(RouterTransaction, IsSentAgainAsTheSameBytes) {
  ScriptedLink& old = Ready();
  Exec({"incr n", "incr m"});
  Settle();
  const std::string bytes = old.writes.at(0);
  old.handler.OnLeaderChanged("1c");
  Settle();
  ScriptedLink& next = *links_.Of(1);
  ASSERT_EQ(next.writes.size(), 1u);
  EXPECT_EQ(next.writes[0], bytes);
  next.Executed(0, {TextResult("*2\r\n:1\r\n:1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("exec: *2 :1 :1"));
}

TEST_F(RouterTransaction, IsUnknownExactlyIfItMayHaveHappened) {
  ScriptedLink& link = Ready();
  Exec({"incr sent"});
  Settle();
  link.handler.OnBroken(absl::UnavailableError("gone"));
  Send("get a", other_);
  Exec({"incr waits"}, {}, other_);  // for the read
  RunFor(10500 * kMs);
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("exec: -UNKNOWN"), HasSubstr("get a: -TIMEOUT"),
                                         HasSubstr("exec: -TIMEOUT")));
}

TEST_F(RouterTransaction, OfAForgottenSessionIsNotTriedAgain) {
  ScriptedLink& link = Ready();
  Exec({"incr n"});
  Settle();
  link.handler.OnLeaderChanged("1b");
  Settle();
  ScriptedLink& next = *links_.Of(1);
  next.Refused(0, BatchCode::kExpired);
  RunFor(500 * kMs);
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("exec: -UNKNOWN")));
  EXPECT_EQ(next.writes.size(), 1u);
}

TEST_F(RouterTransaction, BadOnesAreRefusedAsAWhole) {
  RouterOptions options;
  options.max_key_bytes = 4;
  Make(options, links_);
  ScriptedLink& link = Ready();
  Exec({"set a 1", "set 12345 1"});
  Exec({"set a 1", "ping"});
  const std::string value(wire::kMaxRequestBytes / 2, 'v');
  Exec({"set a " + value, "set b " + value});
  EXPECT_THAT(TakeReplies(),
              ElementsAre(HasSubstr("-ERR a key of 5 bytes exceeds"),
                          "exec: -ERR 'ping' does not run on shards",
                          HasSubstr("bytes exceeds the limit of 49283072 bytes; nothing was")));
  Settle();
  EXPECT_THAT(link.writes, IsEmpty());
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterTransaction, WithoutCommandsItOnlyLooksAtItsWatches) {
  ScriptedLink& link = Ready();
  Exec({});
  EXPECT_THAT(TakeReplies(), ElementsAre("exec: *0"));
  Exec({}, {{"a", 3}});
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  link.ReadExecuted(0, {TextResult("*-1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("exec: *-1"));
}

}  // namespace
}  // namespace kdb::routing
