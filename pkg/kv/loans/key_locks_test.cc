// Loans of keys: what they stop, and how their outcomes merge into slots that have changed.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "pkg/kv/loans/loan_fixture_test.h"
#include "pkg/kv/moves/move_step.h"

namespace kdb::kv {
namespace {

using ::testing::ElementsAre;
using wire::LoanCode;

class KeyLockTest : public LoanTest {
 protected:
  static constexpr wire::Claimant kOld{101, kNoon + 5000};
  static constexpr wire::Claimant kYoung{102, kNoon + 6000};

  KeyLockTest() {
    for (LoanGroup* group : {&a_, &b_, &home_}) group->header.may_throttle = true;
  }

  // The round lives as long as the test.
  TestRound& KeyRound(const std::vector<wire::Op>& ops, bool waits = false, uint64_t home = kHome) {
    auto send = [this](uint64_t gid, const wire::Op& op) {
      return std::string(Group(gid).Reply(op));
    };
    wire::LoanId id = NewId();
    id.home = home;
    return rounds_.emplace_back(id, ops, Owner, send).LockKeys(waits);
  }
  // The round has its keys, and has not run.
  TestRound& Locking(std::string_view line, uint64_t home = kHome) {
    TestRound& round = KeyRound({CommandOp(line)}, /*waits=*/false, home);
    EXPECT_EQ(round.Borrow(), LoanCode::kDone);
    return round;
  }
  static std::string Complete(TestRound& round) {
    EXPECT_EQ(round.Commit(), LoanCode::kDone);
    round.Finish();
    return Results(round).at(0);
  }
  bool MayLock(std::string_view line, const wire::Claimant& claimant, bool waits = false) {
    TestRound& round = KeyRound({CommandOp(line)}, waits);
    round.run.claimant = claimant;
    const bool granted = round.Borrow() == LoanCode::kDone && round.refused.empty();
    round.Finish();
    return granted;
  }
  void CollectGarbage() {
    for (int step = 0; step < 10; ++step) a_.Expire();
  }

  const std::string lent_ = fmt::format("lent {}", slot_a_);
  std::deque<TestRound> rounds_;
};

TEST_F(KeyLockTest, OnlyTheLockedKeyWaits) {
  TestRound& round = Locking("MSET {a}k 1 {h}k 1");
  a_.replica.Reopen();
  EXPECT_EQ(a_.Run("SET {a}k 2"), "locked");
  EXPECT_EQ(a_.Read("GET {a}k"), "locked");
  EXPECT_EQ(a_.Read("MGET {a}other {a}k"), "locked");
  EXPECT_EQ(a_.Run("SET {a}other 2"), "+OK\r\n");
  EXPECT_EQ(a_.Read("GET {a}other"), "$1\r\n2\r\n");
  EXPECT_EQ(ReadLocks(a_.replica.engine()).value().locked, a_.Book().locked);
  EXPECT_EQ(Complete(round), "+OK\r\n");
  EXPECT_EQ(a_.Read("GET {a}k"), "$1\r\n1\r\n");
  ExpectSettled();
}

TEST_F(KeyLockTest, WhatCannotNameTheKeyFindsItsSlotLent) {
  a_.Run("RPUSH {a}list k");
  Locking("SET {a}k 1");
  EXPECT_EQ(a_.Run(Eval("return redis.call('get', '{a}k')", {"{a}x"})), lent_);
  EXPECT_EQ(a_.Run(Eval("return redis.call('exists', '{a}y')", {"{a}x"})), ":0\r\n");
  EXPECT_EQ(a_.Run("SORT {a}list BY nosort GET {a}*"), lent_);
  EXPECT_EQ(a_.Run("FLUSHALL"), lent_);
  EXPECT_THAT(Lend(NewId(), "{a}other").busy, ElementsAre(slot_a_));
  a_.header.may_throttle = false;  // an earlier proxy
  EXPECT_EQ(a_.Run("SET {a}k 2"), lent_);
}

TEST_F(KeyLockTest, AWatchedKeyWaitsToo) {
  Locking("SET {a}k 1");
  wire::Op op = CommandOp("SET {a}other 1");
  op.kind = wire::OpKind::kMulti;
  op.watches.push_back({.key = "{a}k", .rev = 1});
  EXPECT_EQ(a_.Run(op), "locked");
}

TEST_F(KeyLockTest, AFirstAttemptGetsTheKeysThatAreFree) {
  Locking("SET {a}1 v");
  Lend(NewId(), "{c}any");
  const TestRound& second = Locking("DEL {a}1 {a}2 {c}3");
  EXPECT_EQ(shard::KeySet(second.refused),
            shard::KeySet({shard::KeyIdOf("{a}1"), shard::KeyIdOf("{c}3")}));
  EXPECT_THAT(a_.Book().loans.at(second.run.id).keys.ids(), ElementsAre(shard::KeyIdOf("{a}2")));
}

TEST_F(KeyLockTest, AWaitingAttemptGetsAllKeysOrClaimsThem) {
  TestRound& first = Locking("SET {a}1 v");
  EXPECT_FALSE(MayLock("DEL {a}1 {a}2", kOld, /*waits=*/true));
  first.Finish();
  a_.replica.Reopen();
  EXPECT_FALSE(MayLock("DEL {a}2", kYoung));
  EXPECT_TRUE(MayLock("DEL {a}3", kYoung));
  EXPECT_EQ(Lend(NewId(), "{a}3", kYoung).code, LoanCode::kBusy);
  EXPECT_TRUE(MayLock("DEL {a}1 {a}2", kOld, /*waits=*/true));
}

TEST_F(KeyLockTest, AWriteClaimsItsKeyUntilItIsServed) {
  TestRound& first = Locking("SET {a}k v");
  wire::Op write = CommandOp("SET {a}k 2");
  write.not_after_ms = kOld.deadline_ms;
  EXPECT_EQ(a_.Run(write), "locked");
  first.Finish();
  EXPECT_EQ(a_.Run("SET {a}other 1"), "+OK\r\n");
  EXPECT_FALSE(MayLock("DEL {a}k", kYoung));
  EXPECT_EQ(a_.Run(write), "+OK\r\n");
  EXPECT_TRUE(MayLock("DEL {a}k", kYoung));
}

TEST_F(KeyLockTest, AWriteOfVeryManyKeysClaimsTheirSlot) {
  TestRound& first = Locking("SET {a}0 v");
  std::string line = "SUNIONSTORE";
  for (size_t i = 0; i <= Ledger::kMaxClaimedKeys; ++i) line += fmt::format(" {{a}}{}", i);
  wire::Op write = CommandOp(line);
  write.not_after_ms = kOld.deadline_ms;
  EXPECT_EQ(a_.Run(write), "locked");
  first.Finish();
  EXPECT_FALSE(MayLock("DEL {a}other", kYoung));
  EXPECT_EQ(a_.Run(write), ":0\r\n");
  EXPECT_TRUE(MayLock("DEL {a}other", kYoung));
}

TEST_F(KeyLockTest, AStuckKeyDoesNotBarItsNeighbors) {
  Locking("SET {a}stuck v");
  EXPECT_EQ(Lend(NewId(), "{a}any", kOld).code, LoanCode::kBusy);
  EXPECT_FALSE(MayLock("DEL {a}k", kYoung));
  a_.log.now_ms += Ledger::kStuckMs;
  EXPECT_EQ(Lend(NewId(), "{a}any", kOld).code, LoanCode::kBusy);
  EXPECT_FALSE(MayLock("DEL {a}stuck {a}k", kOld, /*waits=*/true));
  EXPECT_TRUE(MayLock("DEL {a}k", kYoung));
}

TEST_F(KeyLockTest, VeryManyStuckKeysBarNoNeighborEither) {
  std::string line = "SUNIONSTORE";
  for (size_t i = 0; i <= Ledger::kMaxClaimedKeys; ++i) line += fmt::format(" {{a}}{}", i);
  Locking(line);
  a_.log.now_ms += Ledger::kStuckMs;
  EXPECT_FALSE(MayLock(line, kOld, /*waits=*/true));
  EXPECT_TRUE(MayLock("DEL {a}other", kYoung));
}

TEST_F(KeyLockTest, CountsMerge) {
  a_.Run("MSET {a}1 v {a}2 v {a}3 v");
  TestRound& deletes = Locking("DEL {a}1 {a}2");
  TestRound& creates = Locking("SET {a}4 v EX 100", /*home=*/2);
  a_.Run("SET {a}5 v EX 100");
  EXPECT_EQ(Complete(creates), "+OK\r\n");
  EXPECT_EQ(Complete(deletes), ":2\r\n");
  EXPECT_EQ(deletes.Return(1), LoanCode::kDone);  // a repeat counts nothing
  EXPECT_EQ(a_.stats().keys, 3U);
  ExpectSettled();
}

TEST_F(KeyLockTest, TheGarbageOfTwoHomesAndTheOwnerIsKept) {
  for (const char* key : {"{a}1", "{a}2", "{a}3"}) Fill(a_, fmt::format("RPUSH {}", key), 600);
  TestRound& first = Locking("DEL {a}1");
  TestRound& second = Locking("DEL {a}2", /*home=*/2);
  EXPECT_EQ(a_.Run("DEL {a}3"), ":1\r\n");
  EXPECT_EQ(Complete(first), ":1\r\n");
  EXPECT_EQ(Complete(second), ":1\r\n");
  ExpectSettled();
  CollectGarbage();
  EXPECT_THAT(a_.Records(slot_a_), ::testing::IsEmpty());
}

TEST_F(KeyLockTest, NewValuesOfHomeAndOwnerShareNoRecords) {
  const std::string theirs(500, 'h'), ours(500, 'a');
  const std::string line = "SET {a}theirs " + theirs, own_line = "SET {a}ours " + ours;
  TestRound& round = Locking(line);
  a_.Run(own_line);
  Complete(round);
  EXPECT_EQ(a_.Read("GET {a}ours"), "$500\r\n" + ours + "\r\n");
  EXPECT_EQ(a_.Read("GET {a}theirs"), "$500\r\n" + theirs + "\r\n");
  ExpectSettled();
}

TEST_F(KeyLockTest, AnOpNeedsSlotsForWhatItsKeysDoNotCover) {
  const char* const large_values =
      "for i = 1, 5 do redis.call('del', KEYS[1]) "
      "redis.call('set', KEYS[1], string.rep('v', 500)) end";
  for (const char* script :
       {large_values, "return redis.call('get', '{a}undeclared')", "return redis.call('dbsize')"}) {
    TestRound& round = KeyRound({CommandOp("GET {h}k"), Eval(script, {"{a}k"})});
    round.run.proxy_level = kKeyLockLevel;
    EXPECT_EQ(round.Commit(), LoanCode::kNeeds) << script;
    EXPECT_THAT(round.answer.need_slots, ElementsAre(1)) << script;
    round.Finish();
  }
  ExpectSettled();
}

TEST_F(KeyLockTest, AMissHoldsOnlyTheKeysOfTheHome) {
  Fill(home_, "RPUSH {h}list", 600);
  TestRound& round = KeyRound({CommandOp("RENAME {h}list {a}list")}, /*waits=*/false, /*home=*/1);
  round.run.proxy_level = kKeyLockLevel;
  ASSERT_EQ(round.Borrow(), LoanCode::kDone);
  ASSERT_EQ(round.Run(), LoanCode::kNeeds);
  EXPECT_EQ(a_.Run("SET {a}list v"), "locked");
  EXPECT_EQ(a_.Run("SET {a}other v"), "+OK\r\n");
  EXPECT_EQ(Complete(round), "+OK\r\n");
  EXPECT_EQ(a_.Read("LLEN {a}list"), ":600\r\n");
  ExpectSettled();
}

TEST_F(KeyLockTest, ALockedKeyOfTheHomeStopsOnlyItsClient) {
  Locking("SET {h}1 v", /*home=*/1);
  const std::vector<wire::Op> ops = {CommandOp("MSET {a}1 v {h}1 v"), CommandOp("SET {h}2 v"),
                                     CommandOp("SET {a}2 v")};
  TestRound& waiting = KeyRound(ops, /*waits=*/true);
  EXPECT_EQ(waiting.Commit(), LoanCode::kBusy);
  EXPECT_THAT(waiting.answer.refused, ElementsAre(shard::KeyIdOf("{h}1")));
  waiting.Finish();
  TestRound& round = KeyRound(ops);
  round.run.clients = {0, 1, 0};
  EXPECT_EQ(round.Commit(), LoanCode::kDone);
  EXPECT_THAT(Results(round), ElementsAre("locked", "+OK\r\n", "frozen"));
}

TEST_F(KeyLockTest, ExpirySkipsLockedKeysOnly) {
  a_.Run("SET {a}locked v PX 10");
  a_.Run("SET {a}free v PX 20");
  for (const char* line : {"HSET {a}hash f v g v", "HPEXPIRE {a}hash 10 FIELDS 1 f"}) a_.Run(line);
  TestRound& round = Locking("EXISTS {a}locked {a}hash");
  a_.log.now_ms += 50;
  a_.log.Add(EntryKind::kExpireKeys, EncodeExpireKeys({.limit = 1}));
  a_.Apply();
  EXPECT_EQ(a_.stats().keys, 2U);
  const auto before = a_.Records(slot_a_);
  a_.Expire();
  EXPECT_EQ(a_.Records(slot_a_), before);
  round.Finish();
  a_.Expire();
  EXPECT_EQ(a_.stats().keys, 1U);
  EXPECT_EQ(a_.Run("DEL {a}hash"), ":1\r\n");
  ExpectSettled();
}

TEST_F(KeyLockTest, AFrozenSlotGrantsNoKeyAndAwaitsItsLocks) {
  TestRound& round = Locking("SET {a}1 v");
  a_.Freeze(slot_a_);
  EXPECT_FALSE(MayLock("DEL {a}2", kOld));
  auto is_open = [this] {
    const auto slots = a_.replica.state().ReadSlots().value();
    return OldestOpenRound(std::vector{slot_a_}, *slots.ownership, *slots.loans).has_value();
  };
  EXPECT_TRUE(is_open());
  Complete(round);
  EXPECT_FALSE(is_open());
}

TEST_F(KeyLockTest, AnOutcomeMayChangeOnlyTheLockedKeys) {
  TestRound& other = Locking("SET {a}other v");
  ASSERT_EQ(other.Run(), LoanCode::kDone);
  const TestRound& round = Locking("SET {a}k v");
  auto returns = [&](wire::Outcome outcome) {
    outcome.id = round.run.id;
    const std::string bytes = wire::EncodeLoanMessage(outcome);
    return a_.Loan({.kind = wire::LoanKind::kReturn, .id = round.run.id, .outcome = bytes}).code;
  };
  EXPECT_EQ(returns(wire::DecodeLoanMessage<wire::Outcome>(other.OutcomeFor(1)).value()),
            LoanCode::kMalformed);
  EXPECT_EQ(returns({.slots = {{.slot = slot_a_, .keys = UINT64_MAX}}}), LoanCode::kMalformed);
  EXPECT_EQ(returns({}), LoanCode::kDone);
}

TEST_F(KeyLockTest, AnEarlierLevelLendsNoKeys) {
  LoanGroup old(1, kSmallPages, Owner, kOrderLevel);
  const wire::LoanOp lend{.kind = wire::LoanKind::kLend,
                          .id = NewId(),
                          .keys = wire::KeyRequest{.ids = {shard::KeyIdOf("{a}k")}}};
  EXPECT_EQ(old.Loan(lend).code, LoanCode::kMalformed);
  EXPECT_EQ(a_.Loan(lend).code, LoanCode::kDone);
  EXPECT_EQ(a_.Loan(lend).code, LoanCode::kMalformed);  // a loan of keys is never extended
}

}  // namespace
}  // namespace kdb::kv
