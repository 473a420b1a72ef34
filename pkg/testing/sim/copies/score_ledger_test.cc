#include "pkg/testing/sim/copies/score_ledger.h"

#include <gtest/gtest.h>

namespace kdb::sim {
namespace {

class ScoreLedgerTest : public ::testing::Test {
 protected:
  // Member 0 has one acknowledged increment, and one of unknown outcome.
  ScoreLedgerTest() {
    for (size_t member = 0; member < ScoreLedger::kMembers; ++member) {
      listing_.insert(listing_.end(), {ledger_.Member(member), member == 0 ? "1" : "0"});
    }
    ledger_.Offered(0);
    EXPECT_EQ(ledger_.Incremented(0, 0, 1), "");
    ledger_.Offered(0);
  }

  std::string Check() const {
    return ledger_.Check({listing_.begin(), listing_.end()}, ledger_.acknowledged());
  }

  ScoreLedger ledger_{/*padding=*/5, /*flushes=*/false};
  std::vector<std::string> listing_;
};

TEST_F(ScoreLedgerTest, AcceptsBothOutcomesOfAnUnknownWrite) {
  EXPECT_EQ(Check(), "");
  listing_[1] = "2";
  EXPECT_EQ(Check(), "");
}

TEST_F(ScoreLedgerTest, NoticesLostAndDoubledMembers) {
  listing_[4] = listing_[2];
  EXPECT_EQ(Check(), "lacks member 2");
  listing_.resize(listing_.size() - 2);
  EXPECT_EQ(Check(), "has 23 members, not 24");
}

TEST_F(ScoreLedgerTest, NoticesLostAndRefusedWrites) {
  listing_[1] = "0";
  EXPECT_EQ(Check(), "gives member 0 the score 0, not 1 to 2");
  EXPECT_EQ(ledger_.Incremented(0, 1, 1), "gives member 0 the score 1, not 2 to 2");
  ledger_.Refused(0);
  listing_[1] = "2";
  EXPECT_EQ(Check(), "gives member 0 the score 2, not 1 to 1");
}

}  // namespace
}  // namespace kdb::sim
