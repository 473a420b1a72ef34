// Claims, and the ledger's records.
#include "pkg/kv/loans/ledger.h"

#include "pkg/base/damage.h"
#include "pkg/kv/loans/loan_fixture_test.h"

namespace kdb::kv {
namespace {

using wire::LoanCode;
using wire::LoanKind;

// The slot of {a} is lent when a test begins.
class ClaimTest : public LoanTest {
 protected:
  static constexpr wire::Claimant kOld{101, kNoon + 1000};
  static constexpr wire::Claimant kYoung{102, kNoon + 2000};

  ClaimTest() { Lend(first_, "{a}k"); }

  // Whether the claimant could borrow the slot now.
  bool MayBorrow(const wire::Claimant& claimant) {
    const wire::LoanId id = NewId();
    const LoanCode code = Lend(id, "{a}k", claimant).code;
    Abort(id);
    return code == LoanCode::kDone;
  }
  static wire::Op WithDeadline(wire::Op op, const wire::Claimant& claimant) {
    op.not_after_ms = claimant.deadline_ms;
    return op;
  }

  const wire::LoanId first_ = NewId();
};

TEST_F(ClaimTest, TheOldestGoesFirst) {
  EXPECT_FALSE(MayBorrow(kYoung));
  EXPECT_FALSE(MayBorrow(kOld));
  EXPECT_FALSE(MayBorrow(kYoung));
  Abort(first_);
  a_.replica.Reopen();
  EXPECT_FALSE(MayBorrow(kYoung));
  EXPECT_TRUE(MayBorrow(kOld));
  EXPECT_TRUE(MayBorrow(kYoung));
}

TEST_F(ClaimTest, AClaimStopsNeitherOlderLoansNorPlainOps) {
  EXPECT_FALSE(MayBorrow(kYoung));
  Abort(first_);
  EXPECT_EQ(a_.Run("SET {a}k v"), "+OK\r\n");
  EXPECT_TRUE(MayBorrow(kOld));
}

TEST_F(ClaimTest, AClaimLapsesAfterItsLastRenewal) {
  EXPECT_FALSE(MayBorrow(kOld));
  a_.log.now_ms += Claims::kClaimMs - 1;
  EXPECT_FALSE(MayBorrow(kOld));
  Abort(first_);
  a_.log.now_ms += Claims::kClaimMs - 1;
  EXPECT_FALSE(MayBorrow(kYoung));
  ++a_.log.now_ms;
  EXPECT_TRUE(MayBorrow(kYoung));
  const auto it = a_.replica.engine().NewIterator("\xff\xff\x08", "\xff\xff\x0c");
  it->SeekToFirst();
  EXPECT_FALSE(it->Valid());
}

TEST_F(ClaimTest, ARefusedOpClaimsUntilItIsServed) {
  const wire::Op op = WithDeadline(CommandOp("INCR {a}n"), kOld);
  a_.Run(op);
  Abort(first_);
  a_.Run("INCR {c}n");
  EXPECT_FALSE(MayBorrow(kYoung));
  EXPECT_EQ(a_.Run(op), ":1\r\n");
  EXPECT_TRUE(MayBorrow(kYoung));
}

TEST_F(ClaimTest, AScriptClaimsTheUndeclaredSlotThatItMet) {
  const wire::Op op = WithDeadline(Eval("return redis.call('incr', '{a}n')", {"{c}k"}), kOld);
  a_.Run(op);
  Abort(first_);
  EXPECT_FALSE(MayBorrow(kYoung));
  EXPECT_EQ(a_.Run(op), ":1\r\n");
  EXPECT_TRUE(MayBorrow(kYoung));
}

TEST_F(ClaimTest, AnOpThatOnlyWaitsForItsSessionClaimsNothing) {
  a_.Run("INCR {a}n");
  Abort(first_);
  a_.log.now_ms += Claims::kClaimMs;
  const wire::BatchReply reply = a_.Send({WithDeadline(CommandOp("INCR {a}n"), kOld)});
  EXPECT_EQ(LoanGroup::Text(reply.results.at(0)), "frozen");
  EXPECT_TRUE(MayBorrow(kYoung));
}

// Its next try may be outside the log, and so would end no claim.
TEST_F(ClaimTest, AReadThatRidesTheLogClaimsNothing) {
  wire::Op read = WithDeadline(CommandOp("GET {a}k"), kOld);
  read.bounded_reply = true;
  EXPECT_TRUE(a_.Run(read).starts_with("lent"));
  Abort(first_);
  EXPECT_TRUE(MayBorrow(kYoung));
}

TEST_F(ClaimTest, AReadClaimsAndReleasesByOps) {
  a_.Loan({.kind = LoanKind::kClaim, .claimant = kOld, .slots = {slot_a_}});
  Abort(first_);
  a_.Loan({.kind = LoanKind::kRelease, .claimant = kYoung, .slots = {slot_a_}});
  EXPECT_FALSE(MayBorrow(kYoung));
  a_.Loan({.kind = LoanKind::kRelease, .claimant = kOld, .slots = {slot_a_}});
  EXPECT_TRUE(MayBorrow(kYoung));
}

TEST_F(ClaimTest, ALoanThatCannotGrowClaimsNothing) {
  const wire::LoanId id = NewId();
  Lend(id, "{c}k", kOld);
  EXPECT_EQ(Lend(id, "{a}k", kOld).code, LoanCode::kBusy);
  Abort(first_);
  EXPECT_TRUE(MayBorrow(kYoung));
}

TEST_F(LoanTest, AFailedWriteTakesALoanBack) {
  const std::string lend = wire::EncodeLoanMessage(
      wire::LoanOp{.kind = LoanKind::kLend, .id = NewId(), .slots = {slot_a_}});
  ++a_.header.seq;
  a_.log.Batch(a_.header, {SlotlessOp({wire::kLoanCommand, lend})});
  std::vector<Payload> results;
  a_.replica.engine().full = true;
  EXPECT_FALSE(ApplyAndCommit(a_.replica.state(), {&a_.log.log().back(), 1}, &results).ok());
  ExpectSettled();
  a_.replica.engine().full = false;
  a_.Apply();
  EXPECT_EQ(a_.Book().steps, 1);
}

// The write that lends the slot is under way, so the read must ask its snapshot.
TEST_F(LoanTest, AReadSeesTheLoansOfItsSnapshot) {
  std::vector<std::string> seen;
  a_.replica.engine().before_write = a_.replica.engine().after_write = [&] {
    seen.push_back(a_.Read("EXISTS {a}k").substr(0, 4));
  };
  const wire::LoanId id = NewId();
  Lend(id, "{a}k");
  Abort(id);
  EXPECT_EQ(seen, (std::vector<std::string>{":0\r\n", "lent", "lent", ":0\r\n"}));
}

TEST(LedgerTest, ADamagedRecordIsDamageAndANewerOneIsNot) {
  const std::string id(32, '\0');
  for (const std::string& key : {std::string("\xff\xff\x07"), "\xff\xff\x08" + id,
                                 "\xff\xff\x09" + id, std::string("\xff\xff\x0b\x01\x01")}) {
    auto load = [&key](std::string_view value) {
      const auto engine = storage::NewMemoryEngine();
      const auto batch = engine->NewBatch();
      batch->Put(key, value);
      EXPECT_TRUE(engine->Write(*batch).ok());
      return Ledger::Load(*engine).status();
    };
    EXPECT_EQ(load("\x01\x02\x03\x04"), absl::OkStatus());
    EXPECT_TRUE(IsDamage(load("\x01")));
    EXPECT_TRUE(IsDamage(load("\x01\x02\x03\x84")));
    EXPECT_TRUE(absl::IsUnimplemented(load("\x03\x02\x03\x04")));
  }
}

}  // namespace
}  // namespace kdb::kv
