#include "pkg/testing/sim/deliveries/delivery_ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class DeliveryLedgerTest : public ::testing::Test {
 protected:
  DeliveryLedgerTest() {
    ledger_.AddSent(one_[0].value);
    ledger_.Added(one_[0]);
  }

  void Read(const std::string& consumer, const DeliveryLedger::Entries& entries) {
    ledger_.ReadSent(consumer);
    ledger_.Read(consumer, entries);
  }
  void Ack(std::optional<size_t> count) {
    ledger_.AckSent(one_);
    ledger_.AckEnded("a", one_, count);
  }

  const DeliveryLedger::Entries one_{{"1-0", "first"}};
  std::vector<std::string> problems_;
  DeliveryLedger ledger_{[this](std::string problem) { problems_.push_back(std::move(problem)); }};
};

TEST_F(DeliveryLedgerTest, AnEntryIsUnfinishedUntilItsAck) {
  Read("a", one_);
  Ack(std::nullopt);
  ledger_.Listed("a", one_);
  EXPECT_EQ(ledger_.AnyUnfinished(), "1-0");
  Ack(1);
  EXPECT_EQ(ledger_.AnyUnfinished(), std::nullopt);
  EXPECT_THAT(problems_, IsEmpty());
  ledger_.Listed("a", one_);
  EXPECT_THAT(problems_, ElementsAre(HasSubstr("pending after its XACK")));
}

TEST_F(DeliveryLedgerTest, AnEntryIsNewOnlyOnce) {
  Read("a", one_);
  Read("b", one_);
  EXPECT_THAT(problems_, ElementsAre(HasSubstr("as new twice")));
}

TEST_F(DeliveryLedgerTest, AnAddRunsOnceUnlessItIsRefused) {
  ledger_.AddSent("refused");
  ledger_.AddRefused("refused");
  Read("a", {{"2-0", "first"}, {"3-0", "refused"}});
  EXPECT_THAT(problems_, ElementsAre(HasSubstr("added again"), HasSubstr("never added")));
}

TEST_F(DeliveryLedgerTest, OnlyAReadOfUnknownOutcomeExplainsAnUnseenPendingEntry) {
  Read("a", {});
  ledger_.Listed("a", one_);
  ledger_.ReadSent("a");
  ledger_.Listed("a", one_);
  EXPECT_THAT(problems_, ElementsAre(HasSubstr("no read can have taken it")));
}

TEST_F(DeliveryLedgerTest, ADeliveredEntryStaysPending) {
  Read("a", one_);
  Ack(0);
  ledger_.AddSent("second");
  Read("a", {{"2-0", "second"}});
  ledger_.Listed("a", {});
  EXPECT_THAT(problems_, ElementsAre(HasSubstr("XACK counts 0 of 1"), HasSubstr("not pending")));
}

TEST_F(DeliveryLedgerTest, AnAckOfUnknownOutcomeMayHaveRun) {
  Read("a", one_);
  ledger_.AckSent(one_);
  ledger_.Listed("a", {});
  EXPECT_EQ(ledger_.acknowledged(), 1u);
  EXPECT_THAT(problems_, IsEmpty());
}

}  // namespace
}  // namespace kdb::sim
