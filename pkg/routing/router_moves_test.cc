// Commands while their slots move, and groups that lose their slots or leave.
#include <gmock/gmock.h>

#include "pkg/redis/table/internal_commands.h"
#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using wire::ResultCode;

class RouterMoves : public RouterFixture {
 protected:
  // The slots of op `i` of a batch: "0-511".
  static std::string SlotsIn(const std::string& batch, size_t i = 0) {
    const auto slots = wire::DecodeBatch(batch)->ops.at(i).slots;
    return shard::FormatSlots({slots.begin(), slots.end()});
  }
  static bool Resumes(const std::string& batch, size_t i) {
    return wire::DecodeBatch(batch)->ops.at(i).resume;
  }
  // The upper half of the slots is at group 2 now.
  void MoveHalf() { router_->SetCatalog(TableOf(2, {{1, 0, 511}, {2, 512, 1023, 9}})); }
  // Group 2 has all slots, and group 1 has left.
  void RetireFirst() { router_->SetCatalog(TableOf(3, {{2, 0, 1023, 9}})); }
  ScriptedLink& OpenSecond() {
    Settle();
    links_.Of(2)->Opened(4);
    Settle();
    return *links_.Of(2);
  }
  void SendTo(uint64_t gid) {
    router_->SubmitToGroup(gid, redis::kKdbSetEvents, {"kdb.setevents", "E"}, client_,
                           [this](const std::string& reply) { replies_.push_back(Flat(reply)); });
  }

  const wire::Result frozen_ = CodeResult(ResultCode::kFrozen);
  const wire::Result moved_ = CodeResult(ResultCode::kMoved, 2, 9);
  const wire::Result ok_ = TextResult("+OK\r\n");
  const std::string a_ = KeyIn(0, 99);
  const std::string b_ = KeyIn(900, 1023);
  ClientHandle other_;
};

// --- Commands for all groups.

TEST_F(RouterMoves, APartNamesItsSlotsAndIsCutAnewWhenRefused) {
  ScriptedLink& one = Ready();
  Send("flushall");
  Settle();
  EXPECT_EQ(SlotsIn(one.writes.at(0)), "0-1023");
  one.Executed(0, {frozen_});
  MoveHalf();
  ScriptedLink& two = OpenSecond();
  EXPECT_EQ(SlotsIn(one.writes.at(1)), "0-511");
  EXPECT_EQ(SlotsIn(two.writes.at(0)), "512-1023");
  one.Executed(1);
  two.Executed(0);
  EXPECT_THAT(TakeReplies(), ElementsAre("flushall: +OK"));
}

TEST_F(RouterMoves, AGroupThatHasAnsweredIsAskedOnlyForTheSlotsThatItGot) {
  router_->SetCatalog(TableOf(1, {{1, 0, 599}, {2, 600, 1023}}));
  Send("dbsize");
  Settle();
  ScriptedLink &one = *links_.Of(1), &two = *links_.Of(2);
  two.ReadExecuted(0, {TextResult(":100\r\n")});
  MoveHalf();
  one.ReadExecuted(0, {moved_});
  Settle();
  EXPECT_EQ(SlotsIn(one.reads.at(1).second), "0-511");
  EXPECT_EQ(SlotsIn(two.reads.at(1).second), "512-599");
  one.ReadExecuted(1, {TextResult(":20\r\n")});
  two.ReadExecuted(1, {TextResult(":3\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("dbsize: :123"));
}

TEST_F(RouterMoves, AGroupGetsOnePartAlsoWhileOneOfItsSlotsIsClosed) {
  ScriptedLink& link = Ready();
  Send("set " + a_ + " 1", other_);
  Settle();
  link.Executed(0, {CodeResult(ResultCode::kNotOwner)});
  Send("dbsize");
  RunFor(7 * kMs);
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_THAT(Commands(link.reads[0].second), ElementsAre("dbsize"));
  EXPECT_EQ(SlotsIn(link.reads[0].second), "0-1023");
}

TEST_F(RouterMoves, FlushallAndScanDoNotOvertakeAParkedWrite) {
  ScriptedLink& link = Ready();
  Send("set " + b_ + " 1");
  Settle();
  link.Executed(0, {frozen_});
  Send("scan 0");
  Settle();
  EXPECT_THAT(link.reads, IsEmpty());
  Send("flushall");
  RunFor(7 * kMs);
  EXPECT_THAT(Commands(link.writes.at(1)), ElementsAre("set " + b_));
  link.Executed(1);
  Settle();
  link.ReadExecuted(0, {TextResult("*2\r\n$1\r\n0\r\n*0\r\n")});
  Settle();
  EXPECT_THAT(Commands(link.writes.at(2)), ElementsAre("flushall"));
}

TEST_F(RouterMoves, AScanFollowsTheSlotOfItsCursor) {
  ScriptedLink& one = Ready();
  router_->SetCatalog(TableOf(2, {{1, 0, 1023}, {2, 1, 0}}));
  const std::string scan = "scan " + std::to_string((600ull << 48) + 5);
  Send(scan);
  Settle();
  one.ReadExecuted(0, {moved_});
  Settle();
  EXPECT_THAT(Commands(links_.Of(2)->reads.at(0).second), ElementsAre(scan));
}

TEST_F(RouterMoves, ScriptsAndTheEventsSettingGoToTheOwnersOfAllSlots) {
  ScriptedLink& one = Ready();
  MoveHalf();
  Send("script flush", warm_);
  Send("script load x");
  router_->Submit(redis::kKdbSetEvents, {"kdb.setevents", "E"}, resp::Version::kResp2, client_,
                  [](const std::string&) {});
  Send("script exists x", other_);
  ScriptedLink& two = OpenSecond();
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(SlotsIn(one.writes.at(0), i), "0-511");
    EXPECT_EQ(SlotsIn(two.writes.at(0), i), "512-1023");
  }
  EXPECT_EQ(SlotsIn(two.reads.at(0).second), "512-1023");
  one.ReadExecuted(0, {TextResult("*1\r\n:1\r\n")});
  two.ReadExecuted(0, {TextResult("*1\r\n:0\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("script exists x: *1 :0"));
}

TEST_F(RouterMoves, ScriptFlushWaitsForItsClientsEarlierCommands) {
  ScriptedLink& one = Ready();
  MoveHalf();
  Send("evalsha x 1 " + a_);
  Send("script flush");
  RunFor(7 * kMs);
  ASSERT_EQ(one.writes.size(), 1u);
  EXPECT_THAT(Commands(one.writes[0]), ElementsAre("evalsha x", "script flush"));
  EXPECT_EQ(links_.Of(2), nullptr) << "the script may yet follow its slot there";
  one.Executed(0);
  EXPECT_THAT(Commands(OpenSecond().writes.at(0)), ElementsAre("script flush"));
}

// --- Refusals.

TEST_F(RouterMoves, ARefusedScriptHoldsUpItsClientOnEverySlotAndNoOtherClient) {
  ScriptedLink& link = Ready();
  const std::string c = KeyIn(400, 499);
  Send("eval x 0");
  Send("set " + b_ + " 1");
  Send("set " + c + " 1", other_);
  Settle();
  link.Executed(0, {frozen_, frozen_, frozen_});
  Settle();
  EXPECT_THAT(Commands(link.writes.at(1)), ElementsAre("set " + c));
  EXPECT_TRUE(Resumes(link.writes[1], 0));
  link.Executed(1);
  RunFor(7 * kMs);
  EXPECT_THAT(Commands(link.writes.at(2)), ElementsAre("eval x", "set " + b_));
}

TEST_F(RouterMoves, SlotsThatMovedTogetherAreNotTakenToBeApart) {
  ScriptedLink& one = Ready();
  router_->SetCatalog(TableOf(2, {{1, 0, 1023}, {2, 1, 0}}));
  Send("get " + a_, other_);
  Settle();
  one.ReadExecuted(0, {moved_});
  Settle();
  Send("msetnx " + a_ + " 1 " + b_ + " 1");
  Settle();
  one.ReadExecuted(1, {moved_});  // the probe of the other slot
  EXPECT_THAT(Commands(OpenSecond().writes.at(0)), ElementsAre("msetnx " + a_));

  Send("msetnx " + a_ + " 1 " + KeyIn(400, 499) + " 1");
  Settle();
  EXPECT_THAT(TakeReplies(), IsEmpty());
  one.ReadExecuted(2, {TextResult(":0\r\n")});
  RunFor(7 * kMs);
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("-CROSSSLOT")));
}

TEST_F(RouterMoves, ARefusedReadRetriesAloneAfter5Ms) {
  ScriptedLink& link = Ready();
  Send("dbsize");
  Settle();
  link.ReadExecuted(0, {frozen_});
  Send("set " + a_ + " 1", other_);
  RunFor(4 * kMs);
  EXPECT_EQ(link.writes.size(), 1u);
  EXPECT_EQ(link.reads.size(), 1u);
  RunFor(2 * kMs);
  EXPECT_EQ(link.reads.size(), 2u);
}

TEST_F(RouterMoves, RetriesSlowDownWhileASlotStaysFrozen) {
  ScriptedLink& link = Ready();
  Send("set a 1");
  size_t answered = 0;
  for (int ms = 0; ms < 1000; ++ms) {
    Settle();
    if (answered < link.writes.size()) link.Executed(answered++, {frozen_});
  }
  EXPECT_GT(answered, 50u);
  EXPECT_LT(answered, 70u);
}

TEST_F(RouterMoves, AReadBesideARefusedOneIsDoneAgainAfterIt) {
  ScriptedLink& link = Ready();
  Send("mget " + a_ + " " + b_);
  Send("get " + a_);
  Settle();
  link.ReadExecuted(0, {frozen_, TextResult("$3\r\nold\r\n")});
  RunFor(7 * kMs);
  EXPECT_THAT(TakeReplies(), IsEmpty());
  EXPECT_THAT(Commands(link.reads.at(1).second), ElementsAre("mget " + a_, "get " + a_));
}

TEST_F(RouterMoves, ARefusedMsetHoldsUpItsOwnClientOnly) {
  ScriptedLink& link = Ready();
  Send("mset " + a_ + " old " + b_ + " old");
  Settle();
  link.Executed(0, {frozen_});
  Send("set " + b_ + " new");
  Send("set " + a_ + " 2", other_);
  Settle();
  EXPECT_THAT(Commands(link.writes.at(1)), ElementsAre("set " + a_));
  EXPECT_TRUE(Resumes(link.writes[1], 0));
  link.Executed(1);
  RunFor(7 * kMs);
  EXPECT_THAT(Commands(link.writes.at(2)), ElementsAre("mset " + a_, "set " + b_));
}

TEST_F(RouterMoves, AnOpThatWasOnlyBlockedByARefusedScriptGoesAgainAtOnce) {
  ScriptedLink& link = Ready();
  Send("eval x 1 " + a_);
  Send("set " + a_ + " 1", other_);
  Settle();
  link.Executed(0, {frozen_, frozen_});
  Settle();
  EXPECT_THAT(Commands(link.writes.at(1)), ElementsAre("set " + a_));
  EXPECT_TRUE(Resumes(link.writes[1], 0));
}

// The script may be refused, and then the MSET's resume bit would let it pass.
TEST_F(RouterMoves, AnOpBehindAnotherOnOneOfItsSlotsIsResumedByALift) {
  ScriptedLink& link = Ready();
  Send("set " + b_ + " 1", other_);
  Settle();
  link.Executed(0, {frozen_});
  RunFor(10001 * kMs);  // its retry gets no answer, and it times out
  while (links_.Of(1) == nullptr || links_.Of(1)->writes.empty()) Settle();
  ScriptedLink& again = *links_.Of(1);
  again.Executed(0, {CodeResult(ResultCode::kLate)});
  Send("eval x 1 " + a_);
  Send("mset " + a_ + " 2 " + b_ + " 2");
  Settle();
  const std::string batch = again.writes.at(1);
  EXPECT_THAT(Commands(batch), ElementsAre("dbsize", "eval x", "mset " + a_));
  EXPECT_EQ(SlotsIn(batch), std::to_string(shard::SlotOf(b_)));
  EXPECT_TRUE(Resumes(batch, 0));
  EXPECT_FALSE(Resumes(batch, 2));
  TakeReplies();
  again.Executed(1, {TextResult(":0\r\n"), TextResult(":7\r\n"), ok_});
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr(": :7"), HasSubstr(": +OK")));
}

TEST_F(RouterMoves, ASlotThatReturnsIsResumedAtItsFormerGroup) {
  ScriptedLink& one = Ready();
  Send("set " + b_ + " 1");
  Settle();
  one.Executed(0, {moved_});
  MoveHalf();
  OpenSecond().Executed(0);
  router_->SetCatalog(TableOf(3, {{1, 0, 1023, 12}}));
  Send("set " + a_ + " 1", other_);
  Settle();
  Send("set " + b_ + " 2");
  Settle();
  EXPECT_EQ(one.writes.size(), 2u) << "it cannot resume behind an unanswered batch";
  one.Executed(1);
  Settle();
  EXPECT_TRUE(Resumes(one.writes.at(2), 0));
}

TEST_F(RouterMoves, WithoutANewCatalogProbesFindTheSlotThatMoved) {
  ScriptedLink& one = Ready();
  router_->SetCatalog(TableOf(2, {{1, 0, 1023}, {2, 1, 0}}));
  Send("mget " + a_ + " " + b_);
  Settle();
  one.ReadExecuted(0, {moved_});
  Settle();
  EXPECT_THAT(Commands(one.reads.at(1).second), ElementsAre("dbsize", "dbsize"));
  one.ReadExecuted(1, {TextResult(":0\r\n"), moved_});
  Settle();
  EXPECT_THAT(Commands(one.reads.at(2).second), ElementsAre("mget " + a_));
  EXPECT_THAT(Commands(links_.Of(2)->reads.at(0).second), ElementsAre("mget " + b_));
}

TEST_F(RouterMoves, StepsOfAWideMsetKeepTheirOrderWhenTheyAreCutAnew) {
  ScriptedLink& one = Ready();
  std::string mset = "mset";
  for (int i = 0; i < 750; ++i) {
    mset += " " + a_ + " " + std::to_string(i) + " " + b_ + " " + std::to_string(i);
  }
  Send(mset);
  Settle();
  one.Executed(0, {OverOpMemory()});
  one.writes.clear();
  Settle();
  one.Executed(0, {frozen_});
  Settle();
  ASSERT_EQ(one.writes.size(), 1u) << "the second step overtook the first";
  MoveHalf();
  ScriptedLink& two = OpenSecond();
  for (size_t step = 0; step < 3; ++step) {
    const wire::Batch batch = *wire::DecodeBatch(two.writes.at(step));
    ASSERT_EQ(batch.ops.size(), 1u);
    EXPECT_EQ(batch.ops[0].commands[0][2], std::to_string(step * 250));
    two.Executed(step);
    one.Executed(step + 1);
    Settle();
  }
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr(": +OK")));
}

// --- Groups that lose their slots, and groups that leave.

TEST_F(RouterMoves, TheSessionWithAnEmptiedGroupIsClosedAfterItsLastAnswer) {
  ScriptedLink& one = Ready();
  Send("set a 1");
  Settle();
  router_->SetCatalog(TableOf(2, {{1, 1, 0}, {2, 0, 1023, 9}}));
  Settle();
  EXPECT_THAT(one.closed, IsEmpty());
  one.Executed(0);
  Settle();
  EXPECT_THAT(one.closed, ElementsAre(7));
  EXPECT_THAT(TakeReplies(), ElementsAre("set a 1: +OK"));
}

TEST_F(RouterMoves, AGroupThatNeverHadSlotsKeepsItsSession) {
  router_->SetCatalog(TableOf(1, {{1, 0, 1023}, {2, 1, 0}}));
  SendTo(2);
  ScriptedLink& two = OpenSecond();
  EXPECT_EQ(SlotsIn(two.writes.at(0)), "");
  two.Executed(0);
  router_->SetCatalog(TableOf(2, {{1, 0, 1023}, {2, 1, 0}}));
  Settle();
  EXPECT_THAT(two.closed, IsEmpty());
  EXPECT_THAT(TakeReplies(), ElementsAre("+OK"));
}

TEST_F(RouterMoves, ARetiredGroupMayStillAnswer) {
  ScriptedLink& one = Ready();
  Send("set a 1");
  Settle();
  RetireFirst();
  RunFor(100 * kMs);
  one.Executed(0, {moved_});
  OpenSecond().Executed(0);
  EXPECT_THAT(TakeReplies(), ElementsAre("set a 1: +OK"));
  EXPECT_EQ(links_.Of(1), nullptr);
}

TEST_F(RouterMoves, OnlyWritesThatASilentRetiredGroupGotAreUnknown) {
  Ready();
  Send("set a 1");
  Send("get b", other_);
  Settle();
  Send("set a 2");
  RetireFirst();
  Settle();
  links_.Of(2)->ReadExecuted(0, {TextResult("$-1\r\n")});
  RunFor(2000 * kMs);
  OpenSecond().Executed(0);
  EXPECT_THAT(TakeReplies(),
              ElementsAre("get b: $-1", HasSubstr("set a 1: -UNKNOWN"), "set a 2: +OK"));
  EXPECT_EQ(links_.Of(1), nullptr);
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterMoves, ACommandForARetiredGroupAloneFails) {
  Ready();
  SendTo(1);
  RetireFirst();
  Settle();
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("-ERR shard group 1 has left the cluster")));
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterMoves, AWriteThatTimedOutAtTheFormerOwnerHoldsTheSlotNoLonger) {
  Ready();
  Send("set " + b_ + " 1");
  RunFor(9000 * kMs);
  MoveHalf();
  Send("set " + b_ + " 2");
  RunFor(1001 * kMs);
  OpenSecond().Executed(0);
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("1: -UNKNOWN"), HasSubstr("2: +OK")));
}

}  // namespace
}  // namespace kdb::routing
