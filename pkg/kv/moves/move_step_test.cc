// The source's side of a move: which steps it accepts, and what clients are told meanwhile.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/moves/move_fixture_test.h"

namespace kdb::kv {
namespace {

using StepKind = MoveStep::Kind;
using ::testing::ElementsAre;

TEST(MoveStepEncodingTest, RefusesWhatNoMoverWrites) {
  const MoveStep step{.kind = StepKind::kExport, .move = 300, .peer = 2, .slots = {0, 7, 1023}};
  const std::string bytes = EncodeMoveStep(step);
  EXPECT_EQ(*DecodeMoveStep(bytes), step);
  EXPECT_FALSE(DecodeMoveStep(bytes.substr(0, bytes.size() - 1)).ok());
  EXPECT_FALSE(DecodeMoveStep("").ok());
  for (const MoveStep& bad : {MoveStep{.kind = StepKind::kExport, .slots = {1}},
                              MoveStep{.kind = StepKind::kEnd, .slots = {1024}},
                              MoveStep{.kind = StepKind::kEnd, .slots = {2, 2}},
                              MoveStep{.kind = static_cast<StepKind>(7)}}) {
    EXPECT_FALSE(DecodeMoveStep(EncodeMoveStep(bad)).ok());
  }
}

TEST_F(MoveTest, ClientsAreToldWhereTheSlotIsAtEachStep) {
  a_.Run("SET m 1");
  move_.Begin();
  move_.Pass();
  EXPECT_EQ(a_.Run("INCR m"), ":2\r\n");
  EXPECT_EQ(b_.Read("GET m"), "not owner");
  EXPECT_EQ(b_.Read("DBSIZE"), ":0\r\n");
  move_.Freeze();
  EXPECT_EQ(a_.Run("INCR m"), "frozen");
  EXPECT_EQ(a_.Read("GET m"), "frozen");
  EXPECT_EQ(a_.Run("SET s 1"), "+OK\r\n");
  move_.Complete();
  EXPECT_EQ(a_.Read("GET m"), "moved 2 10");
  EXPECT_EQ(b_.Run("INCR m"), ":3\r\n");
  EXPECT_EQ(a_.replica.state().stats().keys, 1);
  EXPECT_EQ(b_.replica.state().stats().keys, 1);

  ASSERT_NE(a_.Step(move_.Of(StepKind::kPurge)), 0);
  EXPECT_TRUE(a_.Records(moving_).empty());
  EXPECT_EQ(a_.Record(moving_).keys, 0);
  a_.replica.Reopen();
  EXPECT_EQ(a_.Run("GET m"), "moved 2 10");
  EXPECT_EQ(a_.Read("GET s"), "$1\r\n1\r\n");
}

TEST_F(MoveTest, StepsOutOfOrderOrOfAnOldAttemptChangeNothing) {
  move_.Begin();
  const TestAttempt old = move_;
  EXPECT_EQ(a_.Step(move_.Of(StepKind::kHandOver)), 0);
  EXPECT_EQ(a_.Step(move_.Of(StepKind::kPurge)), 0);
  move_.Freeze();
  move_.Begin();
  EXPECT_EQ(a_.Run("SET m 1"), "+OK\r\n");
  EXPECT_EQ(a_.Step(old.Of(StepKind::kFreeze)), 0);
  move_.Freeze();
  EXPECT_EQ(a_.Step(old.Of(StepKind::kHandOver)), 0);
  move_.Complete();
  for (StepKind kind : {StepKind::kExport, StepKind::kEnd, StepKind::kFreeze, StepKind::kDrop}) {
    EXPECT_EQ(a_.Step(move_.Of(kind)), 0);
  }
  EXPECT_EQ(a_.Record(moving_).state, SlotState::kMoved);
}

// Whether the group would accept the step if it had this book.
bool AcceptsWithBook(TestGroup& group, const MoveStep& step, const LoanBook& book) {
  Slots slots = Slots::Load(group.replica.engine()).value();
  storage::Overlay writer(group.replica.engine());
  return ApplyMoveStep(step, 1000, book, slots, writer);
}

TEST_F(MoveTest, ALentSlotIsFrozenButNotHandedOver) {
  LoanBook book;
  book.loans[{.home = 2}].slots.set(staying_);
  book.loans[{.home = 3}].slots.set(moving_);
  move_.Begin();
  EXPECT_TRUE(AcceptsWithBook(a_, move_.Of(StepKind::kFreeze), book));
  move_.Freeze();
  EXPECT_FALSE(AcceptsWithBook(a_, move_.Of(StepKind::kHandOver), book));
  book.loans.erase({.home = 3});
  EXPECT_TRUE(AcceptsWithBook(a_, move_.Of(StepKind::kHandOver), book));
}

TEST_F(MoveTest, OnlyTheLastSlotsWaitForDecisions) {
  LoanBook book;
  book.decisions[{.home = 2}].lenders = {1};
  TestAttempt both{a_, b_, 10, {std::min(moving_, staying_), std::max(moving_, staying_)}};
  both.RunAll();
  TestAttempt first{b_, a_, 11, {moving_}};
  TestAttempt last{b_, a_, 11, {staying_}};
  for (TestAttempt* back : {&first, &last}) {
    back->attempt = b_.Step(back->Of(StepKind::kExport));
    back->Freeze();
  }
  EXPECT_TRUE(AcceptsWithBook(b_, first.Of(StepKind::kHandOver), book)) << "a frozen slot stays";
  ASSERT_NE(b_.Step(first.Of(StepKind::kHandOver)), 0);
  EXPECT_FALSE(AcceptsWithBook(b_, last.Of(StepKind::kHandOver), book));
  EXPECT_TRUE(AcceptsWithBook(b_, last.Of(StepKind::kHandOver), {}));
}

TEST_F(MoveTest, AStepTakesAllOfItsSlotsOrNone) {
  move_.Begin();
  MoveStep freeze = move_.Of(StepKind::kFreeze);
  freeze.slots = {std::min(moving_, staying_), std::max(moving_, staying_)};
  EXPECT_EQ(a_.Step(freeze), 0);
  EXPECT_EQ(a_.Run("SET m 1"), "+OK\r\n");
}

TEST_F(MoveTest, AnEndedMoveNeverTakesTheSlotButALaterOneDoes) {
  a_.Run("SET m 1");
  move_.Begin();
  move_.Pass();
  move_.Freeze();
  ASSERT_NE(a_.Step(move_.Of(StepKind::kEnd)), 0);
  EXPECT_EQ(a_.Run("INCR m"), ":2\r\n");
  for (StepKind kind : {StepKind::kExport, StepKind::kFreeze, StepKind::kHandOver}) {
    EXPECT_EQ(a_.Step(move_.Of(kind)), 0);
  }
  ASSERT_NE(b_.Step(move_.Of(StepKind::kDrop)), 0);
  EXPECT_TRUE(b_.Records(moving_).empty());
  EXPECT_EQ(b_.Read("GET m"), "not owner");

  TestAttempt{a_, b_, 11, {moving_}}.RunAll();
  EXPECT_EQ(b_.Read("GET m"), "$1\r\n2\r\n");
}

TEST_F(MoveTest, StepsAreMalformedBelowTheirLevel) {
  LogBuilder log;
  log.RaiseLevel(kMoveLevel - 1);
  log.OwnAll();
  log.Add(EntryKind::kMoveStep, EncodeMoveStep(move_.Of(StepKind::kExport)));
  Replica old;
  const Payload result = old.CatchUp(log.log()).back();
  EXPECT_EQ(wire::DecodeBatchReply(result.view())->code, wire::BatchCode::kMalformed);
}

TEST_F(MoveTest, TheEngineHasAStepBeforeTheNextEntryIsApplied) {
  move_.Begin();
  move_.Freeze();
  EXPECT_TRUE(a_.replica.state().CommitFollows(a_.log.log().back().entry));
}

TEST_F(MoveTest, ALateFirstAssignmentLeavesMovingSlotsAlone) {
  move_.Begin();
  b_.log.Own({moving_}, 1, 1);
  b_.Apply();
  EXPECT_EQ(b_.Record(moving_).state, SlotState::kImporting);
  move_.Freeze();
  a_.log.Own({moving_}, 2, 20);
  a_.Apply();
  EXPECT_EQ(a_.Record(moving_).state, SlotState::kFrozen);
}

TEST_F(MoveTest, AfterARefusalLaterOpsOfTheSessionWaitUntilOneResumes) {
  move_.Begin();
  move_.Freeze();
  EXPECT_THAT(a_.Send({CommandOp("MSET m 1 s 1"), CommandOp("SET other 1")}),
              ElementsAre("frozen", "+OK\r\n"));
  move_.Begin();
  a_.replica.Reopen();
  EXPECT_THAT(a_.Send({CommandOp("SET m 2"), CommandOp("SET s 2")}),
              ElementsAre("frozen", "frozen"));
  EXPECT_EQ(a_.Read("GET m"), "$-1\r\n");

  wire::Op resumed = CommandOp("MSET m 1 s 1");
  resumed.resume = true;
  EXPECT_THAT(a_.Send({resumed, CommandOp("INCR m"), CommandOp("INCR s")}),
              ElementsAre("+OK\r\n", ":2\r\n", ":2\r\n"));
  std::string record;
  EXPECT_FALSE(*a_.replica.engine().Get(RefusedKey(a_.session), &record));
}

TEST_F(MoveTest, TheTargetHoldsBackASessionThatCameTooEarly) {
  move_.Begin();
  move_.Freeze();
  EXPECT_EQ(b_.Run("SET m 1"), "not owner");
  move_.Complete();
  EXPECT_THAT(b_.Send({CommandOp("SET m 2")}), ElementsAre("frozen"));
  std::string record;
  ASSERT_TRUE(*b_.replica.engine().Get(RefusedKey(b_.session), &record));
  b_.log.Add(EntryKind::kCloseSession, EncodeSessions({b_.session}));
  b_.Apply();
  EXPECT_FALSE(*b_.replica.engine().Get(RefusedKey(b_.session), &record));
}

TEST_F(MoveTest, ACommandForAllGroupsCoversTheSlotsThatItNames) {
  a_.Run("MSET m 1 s 1 {s}2 1");
  auto naming = [](std::string_view line, shard::Slot slot) {
    wire::Op op = CommandOp(line);
    op.slots = {slot};
    return op;
  };
  EXPECT_EQ(a_.Read(naming("DBSIZE", staying_)), ":2\r\n");
  EXPECT_EQ(a_.Read(naming("KEYS *", moving_)), "*1\r\n$1\r\nm\r\n");
  EXPECT_THAT(a_.Send({naming("FLUSHALL", staying_), CommandOp("DBSIZE")}),
              ElementsAre("+OK\r\n", ":1\r\n"));
  move_.Begin();
  move_.Freeze();
  EXPECT_EQ(a_.Run(naming("FLUSHALL", moving_)), "frozen");
  EXPECT_EQ(a_.Read(naming("DBSIZE", moving_)), "frozen");
}

TEST_F(MoveTest, AScriptThatNeedsAnotherSlotLeavesNothingBehind) {
  const wire::Op transfer =
      ScriptOp("redis.call('decr', KEYS[1]) redis.pcall('incr', 'm') return 1", "s");
  const wire::Op flush =
      ScriptOp("redis.call('decr', KEYS[1]) return redis.pcall('flushall')", "s");
  wire::Op transaction = TransactionOp({"INCR s"});
  transaction.commands.push_back(transfer.commands[0]);
  EXPECT_EQ(a_.Run(ScriptOp("return redis.call('set', KEYS[1], 11)", "s")), "+OK\r\n");
  EXPECT_EQ(a_.replica.state().undeclared_scripts(), 0);
  EXPECT_EQ(a_.Run(transfer), ":1\r\n");
  EXPECT_EQ(a_.replica.state().undeclared_scripts(), 1);

  move_.Begin();
  move_.Freeze();
  for (const wire::Op& op : {transfer, flush, transaction}) EXPECT_EQ(a_.Run(op), "frozen");
  EXPECT_THAT(a_.Send({CommandOp("INCR s")}), ElementsAre("frozen"));
  move_.Complete();
  for (const wire::Op& op : {transfer, transaction}) {
    EXPECT_THAT(a_.Run(op), ::testing::HasSubstr("another shard group; nothing was written"));
  }
  EXPECT_EQ(a_.Read("GET s"), "$2\r\n10\r\n");
}

TEST_F(MoveTest, NoLaterOpOfTheSessionPassesARefusedScript) {
  wire::Op later = CommandOp("SET other new");
  later.resume = true;
  move_.Begin();
  move_.Freeze();
  EXPECT_THAT(a_.Send({ScriptOp("return redis.call('keys', '*')", "s"), later}),
              ElementsAre("frozen", "frozen"));
  EXPECT_THAT(a_.Send({CommandOp("SET third new")}), ElementsAre("frozen"));
  EXPECT_THAT(a_.Send({later}), ElementsAre("+OK\r\n"));
}

TEST_F(MoveTest, SortWaitsForAFrozenKeyThatItDerivesAndFailsOnceThatHasMoved) {
  a_.Run("RPUSH s m");
  a_.Run("SET m 7");
  const wire::Op sort = CommandOp("SORT s BY nosort GET * STORE {s}out");
  const wire::Op script =
      ScriptOp("redis.call('del', '{s}out') redis.pcall('sort', 's', 'by', '*')", "s");
  const wire::Op transaction = TransactionOp({"DEL {s}out", "SORT_RO s BY *"});
  EXPECT_EQ(a_.Run(sort), ":1\r\n");
  EXPECT_EQ(a_.replica.state().undeclared_scripts(), 1);

  move_.Begin();
  move_.Freeze();
  for (const wire::Op& op : {script, transaction, sort}) EXPECT_EQ(a_.Run(op), "frozen");
  EXPECT_THAT(a_.Send({CommandOp("SET other new")}), ElementsAre("frozen"));
  EXPECT_EQ(a_.Read("SORT_RO s BY *"), "frozen");
  move_.Complete();
  for (const wire::Op& op : {script, transaction, sort}) {
    EXPECT_THAT(a_.Run(op), ::testing::HasSubstr("another shard group; nothing was written"));
  }
  EXPECT_EQ(a_.Read("LRANGE {s}out 0 -1"), "*1\r\n$1\r\n7\r\n");
}

TEST_F(MoveTest, FieldsExpireInTheGroupThatGetsTheirSlot) {
  a_.Run("HSET m a 1");
  a_.Run("HPEXPIRE m 5000 FIELDS 1 a");
  move_.RunAll();
  EXPECT_EQ(b_.Read("HLEN m"), ":1\r\n");
  b_.log.now_ms += 6000;
  EXPECT_TRUE(b_.replica.state().MayHaveExpired(b_.log.now_ms));
  b_.log.Add(EntryKind::kExpireKeys);
  b_.Apply();
  EXPECT_EQ(b_.Record(moving_).keys, 0);
}

TEST_F(MoveTest, AScanInAScriptIsRefusedOnceOtherGroupsHaveSlots) {
  a_.Run("MSET m 1 s 1");
  move_.RunAll();
  const std::string_view scan = "return redis.call('scan', 0, 'count', 100)";
  EXPECT_TRUE(a_.Run(ScriptOp(scan, "s")).starts_with("-CROSSSLOT 'scan' in a script"));
  EXPECT_TRUE(b_.Run(ScriptOp(scan, "m")).starts_with("-CROSSSLOT 'scan' in a script"));
}

// A replica that restarts looks at every slot, so one that runs on has to do the same.
TEST_F(MoveTest, KeysOfASlotThatWasFrozenStillExpire) {
  a_.Run("SET m 1 PX 10");
  move_.Begin();
  move_.Freeze();
  a_.log.now_ms += 20;
  a_.log.Add(EntryKind::kExpireKeys);
  a_.Apply();
  EXPECT_EQ(a_.Record(moving_).keys, 1);
  ASSERT_NE(a_.Step(move_.Of(StepKind::kEnd)), 0);
  EXPECT_TRUE(a_.replica.state().MayHaveExpired(a_.log.now_ms));
  a_.log.Add(EntryKind::kExpireKeys);
  a_.Apply();
  EXPECT_EQ(a_.Record(moving_).keys, 0);
}

}  // namespace
}  // namespace kdb::kv
