// A lender's part: lend, fetch and return, and what a lent slot still allows.
#include "pkg/kv/loans/lender.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "pkg/base/damage.h"
#include "pkg/kv/loans/loan_fixture_test.h"
#include "pkg/wire/import.h"

namespace kdb::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;
using wire::LoanCode;
using wire::LoanKind;

class LenderTest : public LoanTest {
 protected:
  static wire::Parcel ParcelOf(const wire::LoanAnswer& answer) {
    return wire::DecodeLoanMessage<wire::Parcel>(answer.body).value();
  }
  static std::string HeadOf(std::string_view key) {
    std::string head;
    exec::HeadKey(shard::SlotOf(key), key, &head);
    return head;
  }
  LoanCode ReturnWith(const wire::Outcome& outcome) {
    const std::string bytes = wire::EncodeLoanMessage(outcome);
    return a_.Loan({.kind = LoanKind::kReturn, .id = id_, .outcome = bytes}).code;
  }

  const wire::LoanId id_ = NewId();
  const std::string lent_ = fmt::format("lent {}", slot_a_);
};

TEST_F(LenderTest, AParcelHasTheCountsTheHeadAndWhatIsAbsent) {
  a_.Run("SET {a}k v EX 100");
  const wire::Parcel parcel = ParcelOf(Lend(id_, "{a}k"));
  EXPECT_EQ(parcel.id, id_);
  EXPECT_EQ(parcel.lender, 1);
  EXPECT_EQ(parcel.level, kLoanLevel);
  EXPECT_EQ(parcel.rev, a_.stats().rev);
  EXPECT_EQ(parcel.log_time_ms, kNoon);
  EXPECT_THAT(parcel.slots, ElementsAre(wire::SlotTotals{slot_a_, 1, 1, 0}));
  std::string depth;
  exec::GarbageKey(slot_a_, 0, &depth);
  const std::string head = HeadOf("{a}k"), value = a_.Records(slot_a_).at(head);
  EXPECT_THAT(wire::DecodeChanges(parcel.records).value(),
              ElementsAre(wire::Change{.key = head, .value = value},
                          wire::Change{.kind = wire::Change::Kind::kDelete, .key = depth}));
}

TEST_F(LenderTest, ALoanGrowsAndEndsAsOne) {
  EXPECT_EQ(Lend(id_, "{a}k").code, LoanCode::kDone);
  a_.log.now_ms += 5;
  EXPECT_EQ(Lend(id_, "{c}k").code, LoanCode::kDone);
  EXPECT_EQ(Lend(id_, "{c}other").code, LoanCode::kDone);
  const LoanBook book = a_.Book();
  EXPECT_EQ(book.lent, exec::SlotSet().set(slot_a_).set(slot_c_));
  EXPECT_EQ(book.loans.at(id_).slots, book.lent);
  EXPECT_EQ(book.loans.at(id_).since_ms, kNoon);
  EXPECT_EQ(book.steps, 2);
  Abort(NewId());
  EXPECT_EQ(a_.Book().steps, 2);
  Abort(id_);
  EXPECT_EQ(a_.Book().steps, 3);
  ExpectSettled();
}

TEST_F(LenderTest, ItLendsAllSlotsOrNone) {
  auto lend_both = [this](shard::Slot other) {
    return a_.Loan({.kind = LoanKind::kLend, .id = id_, .slots = {slot_a_, other}});
  };
  const wire::LoanAnswer moved = lend_both(slot_h_);
  EXPECT_EQ(moved.code, LoanCode::kMoved);
  ASSERT_EQ(moved.moved.size(), 1);
  EXPECT_EQ(moved.moved[0].slot, slot_h_);
  const wire::LoanId other = NewId();
  Lend(other, "{c}k");
  EXPECT_EQ(lend_both(slot_c_).code, LoanCode::kBusy);
  EXPECT_THAT(lend_both(slot_c_).busy, ElementsAre(slot_c_));
  Abort(other);
  a_.Freeze(slot_c_);
  EXPECT_EQ(lend_both(slot_c_).code, LoanCode::kBusy);
  EXPECT_THAT(lend_both(slot_c_).busy, ElementsAre(slot_c_));
  ExpectSettled();
}

TEST_F(LenderTest, MalformedOpsChangeNothing) {
  auto lend = [this](const wire::Want& want) {
    return a_.Loan({.kind = LoanKind::kLend, .id = id_, .slots = {slot_a_}, .wants = {want}}).code;
  };
  const std::string other_head = HeadOf("{c}k");
  for (const wire::Want& want :
       std::vector<wire::Want>{{slot_c_, 0, wire::WantKind::kKey, "{c}k"},
                               {slot_a_, 0, wire::WantKind::kKey, "{c}k"},
                               {slot_a_, 5, wire::WantKind::kKey, "{a}k"},
                               {slot_a_, 200, wire::WantKind::kKey, "{a}k"},
                               {60'000, 0, wire::WantKind::kKey, "{a}k"},
                               {slot_a_, 0, wire::WantKind::kRecord, other_head},
                               {slot_a_, 0, wire::WantKind::kRecord, "\xff\xff\x01"},
                               {slot_a_, 0, wire::WantKind::kRecord, ""}}) {
    EXPECT_EQ(lend(want), LoanCode::kMalformed) << want.key;
  }
  for (const wire::LoanOp& op :
       std::vector<wire::LoanOp>{{.kind = LoanKind::kLend, .id = id_, .slots = {shard::kSlots}},
                                 {.kind = LoanKind::kLend, .id = {.home = 1}, .slots = {slot_a_}},
                                 {.kind = LoanKind::kAsk, .id = id_},
                                 {.kind = LoanKind{0}}}) {
    EXPECT_EQ(a_.Loan(op).code, LoanCode::kMalformed);
  }
  const std::string_view reply = a_.Reply(SlotlessOp({wire::kLoanCommand, "bad"}));
  EXPECT_EQ(wire::DecodeLoanMessage<wire::LoanAnswer>(reply)->code, LoanCode::kMalformed);
  EXPECT_EQ(a_.Book().steps, 0);
}

TEST_F(LenderTest, OnlyBatchesOfVersionFourAtTheLevelKnowLoans) {
  const std::string lend =
      wire::EncodeLoanMessage(wire::LoanOp{.kind = LoanKind::kLend, .id = id_, .slots = {slot_a_}});
  const wire::Op op = SlotlessOp({wire::kLoanCommand, lend});
  LoanGroup old(1, {}, Owner, kLoanLevel - 1);
  EXPECT_EQ(old.Send({op}).code, wire::BatchCode::kMalformed);
  EXPECT_THAT(a_.Run(Eval("return redis.call('kdb.loan', 'x')")), HasSubstr("Unknown Redis"));
  a_.header.may_borrow = false;
  EXPECT_THAT(a_.Run(op), StartsWith("-ERR unknown command"));
  EXPECT_EQ(old.Book().steps + a_.Book().steps, 0);
}

TEST_F(LenderTest, ALendEndsAtItsLimitAndAFetchBringsTheRest) {
  LoanGroup lender(1, {}, Owner);
  std::vector<std::string> keys;
  wire::LoanOp op{.kind = LoanKind::kLend, .id = id_, .slots = {slot_a_}};
  for (int i = 0; i < 50; ++i) keys.push_back(fmt::format("{{a}}{}", i));
  for (const std::string& key : keys) {
    lender.Run(fmt::format("SETRANGE {} 60000 x", key));
    op.wants.push_back({.slot = slot_a_, .key = key});
  }
  EXPECT_EQ(lender.Loan(op).served, Lender::kMaxLentBytes / 60'000 + 1);
  op.kind = LoanKind::kFetch;
  EXPECT_EQ(lender.Loan(op).served, Lender::kMaxFetchedBytes / 60'000 + 1);
}

// Replies are stored, so those of one entry must stay small.
TEST_F(LenderTest, AnEntryWithoutBudgetLendsButSendsNoRecords) {
  LoanGroup tight(1, {.rules = {.batch_budget_bytes = 1}}, Owner);
  const std::string lend =
      wire::EncodeLoanMessage(wire::LoanOp{.kind = LoanKind::kLend,
                                           .id = id_,
                                           .slots = {slot_a_},
                                           .wants = {{slot_a_, 0, wire::WantKind::kKey, "a"}}});
  const std::string ask =
      wire::EncodeLoanMessage(wire::LoanOp{.kind = LoanKind::kAsk, .id = {.home = 1}});
  const wire::BatchReply reply =
      tight.Send({SlotlessOp({wire::kLoanCommand, lend}), SlotlessOp({wire::kLoanCommand, lend}),
                  SlotlessOp({wire::kLoanCommand, ask})});
  auto answer = [&reply](size_t i) {
    return wire::DecodeLoanMessage<wire::LoanAnswer>(reply.results.at(i).reply).value();
  };
  EXPECT_EQ(answer(0).served, 1);
  EXPECT_EQ(answer(1).served, 0);
  EXPECT_EQ(ParcelOf(answer(1)).slots.size(), 1);
  EXPECT_EQ(answer(2).code, LoanCode::kBusy);
}

TEST_F(LenderTest, ItSendsNoDamagedRecord) {
  const auto batch = a_.replica.engine().NewBatch();
  batch->Put(HeadOf("{a}k"), "");
  ASSERT_TRUE(a_.replica.engine().Write(*batch).ok());
  Lend(id_, "{a}other");
  const std::string fetch = wire::EncodeLoanMessage(wire::LoanOp{
      .kind = LoanKind::kFetch, .id = id_, .wants = {{slot_a_, 0, wire::WantKind::kKey, "{a}k"}}});
  EXPECT_TRUE(IsDamage(Fetch(1, a_.replica.engine(), fetch).status()));
}

TEST_F(LenderTest, AFetchNeedsTheLoanOfItsSlot) {
  wire::LoanOp fetch{
      .kind = LoanKind::kFetch, .id = id_, .wants = {{slot_a_, 0, wire::WantKind::kKey, "{a}k"}}};
  EXPECT_EQ(a_.Loan(fetch).code, LoanCode::kGone);
  Lend(id_, "{c}k");
  EXPECT_EQ(a_.Loan(fetch).code, LoanCode::kGone);
  Lend(id_, "{a}other");
  EXPECT_EQ(a_.Loan(fetch).served, 1);
  Abort(id_);
  EXPECT_EQ(a_.Loan(fetch).code, LoanCode::kGone);
}

TEST_F(LenderTest, ALentSlotRefusesOpsReadsAndUndeclaredKeys) {
  a_.Run("SET {a}k v");
  a_.Run("RPUSH {c}list k");
  Lend(id_, "{a}k");
  const auto records = a_.Records(slot_a_);
  for (const std::string_view line : {"GET {a}k", "MGET {c}k {a}absent", "kdb.watch {a}k",
                                      "SORT_RO {c}list BY nosort GET {a}*"}) {
    EXPECT_EQ(a_.Read(line), lent_) << line;
    EXPECT_EQ(a_.Run(line), lent_) << line;
  }
  EXPECT_EQ(a_.Run("DEL {a}k"), lent_);
  EXPECT_EQ(a_.Run(TransactionOp({"SET {c}k v"}, {{.key = "{a}k"}})), lent_);
  EXPECT_EQ(a_.Run(Eval("redis.call('set', KEYS[1], 1) redis.pcall('del', '{a}k')", {"{c}k"})),
            lent_);
  EXPECT_EQ(a_.Read("EXISTS {c}k"), ":0\r\n");
  a_.header.may_borrow = false;
  EXPECT_EQ(a_.Run("DEL {a}k"), "frozen");
  EXPECT_EQ(a_.Read("GET {a}k"), "frozen");
  EXPECT_EQ(a_.Records(slot_a_), records);
  a_.header.may_borrow = true;
  Abort(id_);
  EXPECT_EQ(a_.Run("DEL {a}k"), ":1\r\n");
}

TEST_F(LenderTest, LaterOpsOfABatchSeeALendAndAReturn) {
  const std::string lend =
      wire::EncodeLoanMessage(wire::LoanOp{.kind = LoanKind::kLend, .id = id_, .slots = {slot_a_}});
  const std::string back =
      wire::EncodeLoanMessage(wire::LoanOp{.kind = LoanKind::kReturn, .id = id_});
  wire::Op resumed = CommandOp("INCR {a}n");
  resumed.resume = true;
  const wire::BatchReply reply =
      a_.Send({SlotlessOp({wire::kLoanCommand, lend}), CommandOp("INCR {a}n"),
               SlotlessOp({wire::kLoanCommand, back}), CommandOp("INCR {a}n"), resumed});
  EXPECT_EQ(LoanGroup::Text(reply.results.at(1)), lent_);
  EXPECT_EQ(LoanGroup::Text(reply.results.at(3)), "frozen");  // it must not overtake
  EXPECT_EQ(LoanGroup::Text(reply.results.at(4)), ":1\r\n");
}

TEST_F(LenderTest, FlushesWaitButWalksDoNot) {
  a_.Run("SET {a}k v");
  Lend(id_, "{a}k");
  auto covering = [this](std::string_view line) {
    wire::Op op = CommandOp(line);
    op.slots = {slot_a_, slot_c_};
    return op;
  };
  for (const std::string_view line : {"FLUSHALL", "FLUSHDB", "kdb.scan a z 10 0 0"}) {
    EXPECT_EQ(a_.Run(covering(line)), lent_) << line;
  }
  EXPECT_EQ(a_.Run(covering("DBSIZE")), ":1\r\n");
  EXPECT_EQ(a_.Read(covering("KEYS *")).reply, "*1\r\n$4\r\n{a}k\r\n");
  const std::string scan = fmt::format("SCAN {}", uint64_t{slot_a_} << 48);
  EXPECT_THAT(std::string(a_.Read(covering(scan)).reply), StartsWith("*2\r\n"));
  EXPECT_THAT(a_.Run(covering("SCRIPT LOAD return")), StartsWith("$40\r\n"));
}

TEST_F(LenderTest, AFlushThatNamesNoSlotsWaitsToo) {
  LoanGroup whole(1, {}, [](shard::Slot) { return 1; });
  whole.Run("SET {a}k v");
  whole.Loan({.kind = LoanKind::kLend, .id = id_, .slots = {slot_a_}});
  EXPECT_EQ(whole.Run("FLUSHALL"), lent_);
  EXPECT_EQ(whole.Run(TransactionOp({"SET {c}k v", "FLUSHDB"})), lent_);
  EXPECT_EQ(whole.Run(Eval("redis.pcall('flushdb')")), lent_);
  EXPECT_EQ(whole.Run("DBSIZE"), ":1\r\n");
  EXPECT_EQ(whole.Run(CommandOp("FLUSHDB", 1)), "+OK\r\n");
}

TEST_F(LenderTest, OnlyAProxyThatBorrowsHearsNeeds) {
  a_.Run("RPUSH {a}list k");
  const wire::Op script =
      Eval("redis.call('set', KEYS[1], 1) redis.pcall('get', '{h}k')", {"{a}k"});
  constexpr std::string_view kSort = "SORT_RO {a}list BY nosort GET {h}*";
  EXPECT_EQ(a_.Run(script), "needs");
  EXPECT_EQ(LoanGroup::Text(a_.Send({CommandOp("SET {c}k v")}).results.at(0)), "frozen");
  EXPECT_EQ(a_.Run(kSort), "needs");
  EXPECT_EQ(a_.Read(kSort), "needs");
  EXPECT_EQ(a_.Run(TransactionOp({"SET {a}k v", kSort})), "needs");
  EXPECT_THAT(a_.Run(Eval("redis.call('select', 2) redis.call('flushdb')")),
              StartsWith("-CROSSSLOT"));
  a_.header.may_borrow = false;
  EXPECT_THAT(a_.Run(script), HasSubstr("belongs to another shard group"));
  EXPECT_THAT(a_.Read(kSort), HasSubstr("key of another shard group"));
  EXPECT_EQ(a_.Read("EXISTS {a}k"), ":0\r\n");
}

TEST_F(LenderTest, ExpiryAndGarbageWaitForTheReturn) {
  a_.Run("SET {a}k v PX 10");
  a_.Run("SET {c}k v PX 10");
  a_.Run("HSET {a}hash f v");
  a_.Run("HPEXPIRE {a}hash 10 FIELDS 1 f");
  Fill(a_, "RPUSH {a}list", 1000);
  a_.Run("DEL {a}list");
  Lend(id_, "{a}k");
  const auto records = a_.Records(slot_a_);
  a_.Expire(20);
  EXPECT_EQ(a_.Records(slot_a_), records);
  EXPECT_THAT(a_.Records(slot_c_), IsEmpty());
  Abort(id_);
  a_.Expire();
  EXPECT_THAT(a_.Records(slot_a_), IsEmpty());
}

// Each kind has a bound of its own. A replica that lacked one would keep what a restarted one
// deletes.
TEST_F(LenderTest, AReturnTellsTheExpiryStepWhatItBrings) {
  for (const std::string_view line :
       {"PEXPIRE {a}hash 10", "HPEXPIRE {a}hash 10 FIELDS 1 f", "DEL {a}hash"}) {
    const bool is_large = line.starts_with("DEL");
    is_large ? Fill(a_, "HSET {a}hash", 1000) : static_cast<void>(a_.Run("HSET {a}hash f v"));
    a_.Expire();
    ASSERT_FALSE(a_.replica.state().MayHaveExpired(INT64_MAX - 1));
    Across(line);
    EXPECT_FALSE(a_.Records(slot_a_).empty()) << line;
    a_.Expire(20);
    EXPECT_THAT(a_.Records(slot_a_), IsEmpty()) << line;
  }
}

TEST_F(LenderTest, AReturnLiftsRevAndLogTimeButNeverLowersThem) {
  Lend(id_, "{a}k");
  EXPECT_EQ(ReturnWith({.id = id_, .rev = 500, .log_time_ms = kNoon + 70}), LoanCode::kDone);
  Lend(id_, "{a}k");
  EXPECT_EQ(ReturnWith({.id = id_, .rev = 400, .log_time_ms = kNoon + 60}), LoanCode::kDone);
  EXPECT_EQ(a_.stats().rev, 500);
  EXPECT_EQ(a_.stats().log_time_ms, kNoon + 70);
}

TEST_F(LenderTest, AnOutcomeOutsideTheLoanIsRefusedAsAWhole) {
  using Kind = wire::Change::Kind;
  a_.Run("MSET {a}k v {c}k v");
  Lend(id_, "{a}k");
  const auto records = a_.Records(slot_a_);
  const std::string own = HeadOf("{a}k"), other = HeadOf("{c}k"), range_end = own + "z";
  for (const wire::Change& bad : std::vector<wire::Change>{{Kind::kDelete, other},
                                                           {Kind::kDelete, "\xff\xff\x01"},
                                                           {Kind::kDelete, ""},
                                                           {Kind::kDeleteRange, own, range_end},
                                                           {Kind::kPut, own, ""}}) {
    wire::ChangesBuilder builder;
    builder.Add({Kind::kDelete, own});
    builder.Add(bad);
    const std::string changes = builder.Finish();
    EXPECT_EQ(ReturnWith({.id = id_, .changes = changes}), LoanCode::kMalformed);
  }
  EXPECT_EQ(ReturnWith({.id = id_, .changes = "bad"}), LoanCode::kMalformed);
  EXPECT_EQ(ReturnWith({.id = id_, .slots = {{.slot = slot_c_}}}), LoanCode::kMalformed);
  EXPECT_EQ(ReturnWith({.id = id_, .slots = {{.slot = 60'000}}}), LoanCode::kMalformed);
  EXPECT_EQ(ReturnWith({.id = NewId()}), LoanCode::kMalformed);
  EXPECT_EQ(a_.Loan({.kind = LoanKind::kReturn, .id = id_, .outcome = "bad"}).code,
            LoanCode::kMalformed);
  EXPECT_EQ(a_.Records(slot_a_), records);
  EXPECT_EQ(a_.Read("GET {a}k"), lent_);
}

TEST_F(LenderTest, AReturnPassesDeadlinesLimitsAndAFreeze) {
  LoanGroup tight(1, {.rules = {.batch_budget_bytes = 1, .max_batch_written_bytes = 1}}, Owner);
  TestRound round(id_, {CommandOp("MSET {a}k v {h}k v")}, Owner,
                  [&](uint64_t gid, const wire::Op& op) {
                    return std::string((gid == 1 ? tight : home_).Reply(op));
                  });
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  tight.Freeze(slot_a_);
  const std::string back = wire::EncodeLoanMessage(
      wire::LoanOp{.kind = LoanKind::kReturn, .id = id_, .outcome = round.OutcomeFor(1)});
  wire::Op first = CommandOp("SET {c}k v"), second = SlotlessOp({wire::kLoanCommand, back});
  first.may_defer = second.may_defer = true;
  second.not_after_ms = 1;
  tight.op_memory = 1000;
  tight.Send({first, second});
  EXPECT_TRUE(tight.Book().loans.empty());
  EXPECT_EQ(tight.stats().keys, 2);
  EXPECT_EQ(tight.Audit(slot_a_), absl::OkStatus());
}

TEST_F(LenderTest, ASecondReturnChangesNothing) {
  TestRound round = Round("MSET {a}k old {h}k old");
  ASSERT_EQ(round.Commit(), LoanCode::kDone);
  round.Return(1);
  a_.Run("SET {a}k new");
  Lend(id_, "{a}k");
  EXPECT_EQ(round.Return(1), LoanCode::kDone);
  EXPECT_EQ(a_.Read("GET {a}k"), lent_);
  Abort(id_);
  EXPECT_EQ(a_.Read("GET {a}k"), "$3\r\nnew\r\n");
}

}  // namespace
}  // namespace kdb::kv
