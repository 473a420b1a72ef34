// The texts of errors are interface: a change of one has to be meant.
#include "pkg/routing/router_errors.h"

#include <gtest/gtest.h>

#include "pkg/routing/router_fixture_test.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::routing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using wire::ResultCode;

constexpr char kTimeouts[] = R"(
TIMEOUT no catalog to find the owner of slot 5 within 10 s; nothing was executed
TIMEOUT no owner for any slot within 10 s; nothing was executed
TIMEOUT no owner for slot 5 within 10 s; nothing was executed
TIMEOUT slot 5 has migrated, and its former owner did not answer within 10 s; nothing was executed
TIMEOUT slot 5 is migrating, and no group accepted its commands within 10 s; nothing was executed
TIMEOUT no leader for slot 5 within 10 s; nothing was executed
TIMEOUT the command for slot 5 had to wait for earlier commands on this connection, which were not answered within 10 s; nothing was executed
TIMEOUT no answer for slot 5 within 10 s; nothing was executed
)";

TEST(RouterErrors, Timeouts) {
  std::string all = "\n";
  for (Awaited awaited :
       {Awaited::kCatalog, Awaited::kAnyOwner, Awaited::kOwner, Awaited::kFormerOwner,
        Awaited::kTransfer, Awaited::kLeader, Awaited::kTurn, Awaited::kAnswer}) {
    all += TimeoutText(awaited, "slot 5", seconds(10)) + "\n";
  }
  EXPECT_EQ(all, kTimeouts);
}

TEST(RouterErrors, Others) {
  EXPECT_EQ(LateText("slot 5", 2, seconds(10)),
            "TIMEOUT the command for slot 5 reached shard group 2 after its deadline of 10 s; "
            "nothing was executed");
  EXPECT_EQ(UnansweredText("shard group 2", milliseconds(500)),
            "UNKNOWN no answer for shard group 2 within 0.5 s; the command may or may not have "
            "been executed");
  EXPECT_EQ(ForgottenText(2),
            "UNKNOWN shard group 2 no longer has the outcome of the command; it may or may not "
            "have been executed");
  EXPECT_EQ(PartlyText("TIMEOUT why"),
            "UNKNOWN part of the command was executed, another part was not (TIMEOUT why)");
  EXPECT_EQ(NotForShardsReply("ping"), "-ERR 'ping' does not run on shards\r\n");
  redis::Command later{};
  later.name = "later";
  later.level = shard::kFinalized.groups;
  EXPECT_EQ(UpgradeReply(later, shard::kFloor.groups, 2),
            "-ERR 'later' is not available yet: the upgrade of shard group 2 is not finished; run "
            "kdbctl upgrade finalize\r\n");
  EXPECT_EQ(LongTransactionReply(50, 40),
            "-ERR a transaction of 50 bytes exceeds the limit of 40 bytes; nothing was executed. "
            "Send fewer commands at once\r\n");
  EXPECT_STREQ(kCrossSlotReply,
               "-CROSSSLOT Keys are in different shard groups; give them the same {hash tag}, or "
               "use one of the databases 1 to 15\r\n");
}

// What a command is told follows from where it waits.
class RouterErrorTexts : public RouterFixture {
 protected:
  void Set(ClientHandle& client) { Send("set " + key_ + " 1", client); }
  std::string Timeout(Awaited awaited) { return Told(TimeoutText(awaited, slot_, seconds(10))); }
  std::string Told(const std::string& text) { return "set " + key_ + " 1: -" + text; }

  const std::string key_ = KeyIn(0, 511);
  const std::string slot_ = "slot " + std::to_string(shard::SlotOf(key_));
  ClientHandle other_;
};

TEST_F(RouterErrorTexts, NobodyLeads) {
  router_->SetCatalog(TableOf(1, {{1, 0, 1023}}));
  Set(client_);
  RunFor(milliseconds(10001));
  EXPECT_EQ(TakeReplies(), Replies{Timeout(Awaited::kLeader)});
}

TEST_F(RouterErrorTexts, TheOwnerRefusesTheSlot) {
  ScriptedLink& link = Ready();
  Send("set " + KeyIn(512, 1023) + " 1", other_);
  Settle();
  Set(client_);
  Settle();
  // It is not sent again before the other batch has its answer.
  link.Executed(1, {CodeResult(ResultCode::kFrozen)});
  RunFor(milliseconds(10001));
  Replies replies = TakeReplies();
  ASSERT_EQ(replies.size(), 2u);
  EXPECT_EQ(replies[1], Timeout(Awaited::kTransfer));
}

TEST_F(RouterErrorTexts, AThrottledWriteMayWaitForItsLimit) {
  ScriptedLink& link = Ready();
  Send("set " + KeyIn(512, 1023) + " 1", other_);
  Settle();
  std::string reply;
  router_->Submit(*redis::FindCommand("set"), {"set", "k", "1"}, {resp::Version::kResp2, 2},
                  client_, [&reply](const std::string& text) { reply = text; });
  Settle();
  link.Executed(1, {CodeResult(ResultCode::kThrottled)});
  RunFor(milliseconds(10001));
  EXPECT_EQ(reply,
            "-TIMEOUT slot 128 is migrating, or its database is near its limit; no group accepted "
            "the write within 10 s; nothing was executed\r\n");
}

TEST_F(RouterErrorTexts, TheFormerOwnerIsSilent) {
  ScriptedLink& link = Ready();
  Set(other_);
  Settle();
  Set(client_);
  Settle();
  router_->SetCatalog(TableOf(2, {{1, 1, 0}, {2, 0, 1023, 9}}));
  link.Executed(0, {CodeResult(wire::ResultCode::kMoved, 2, 9)});
  link.handler.OnBroken(absl::UnavailableError("gone"));
  RunFor(milliseconds(10001));
  EXPECT_EQ(TakeReplies(),
            (Replies{Timeout(Awaited::kFormerOwner), Told(UnansweredText(slot_, seconds(10)))}));
}

TEST_F(RouterErrorTexts, TheCommandCameTooLate) {
  ScriptedLink& link = Ready();
  Set(client_);
  Settle();
  link.Executed(0, {CodeResult(ResultCode::kLate)});
  EXPECT_EQ(TakeReplies(), Replies{Told(LateText(slot_, 1, seconds(10)))});
}

}  // namespace
}  // namespace kdb::routing
