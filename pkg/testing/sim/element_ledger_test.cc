#include "pkg/testing/sim/element_ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::StartsWith;

class ElementLedgerTest : public ::testing::Test {
 protected:
  static constexpr Pool kPool{.database = 3, .lists = true};
  static constexpr int64_t kOfferedAt = 10;

  void Push(const std::string& element) {
    ledger_.Offered(element, kPool, kOfferedAt);
    ledger_.Pushed(element);
  }

  ElementLedger ledger_;
};

TEST_F(ElementLedgerTest, AnElementIsMovedOnceAndDeliveredOnce) {
  Push("a");
  Push("b");
  for (const char* element : {"a", "b"}) {
    ledger_.Moved(element);
    ledger_.Delivered(element);
  }
  EXPECT_THAT(ledger_.Check(0), IsEmpty());
  ledger_.Moved("a");
  ledger_.Delivered("b");
  EXPECT_THAT(ledger_.Check(0),
              ElementsAre("element a was delivered twice", "element b was delivered twice"));
}

TEST_F(ElementLedgerTest, APushOfUnknownOutcomeMayOrMayNotDeliver) {
  ledger_.Offered("a", kPool, kOfferedAt);
  EXPECT_THAT(ledger_.Check(0), IsEmpty());
  ledger_.Delivered("a");
  EXPECT_THAT(ledger_.Check(0), IsEmpty());
  ledger_.Refused("a");
  EXPECT_THAT(ledger_.Check(0), ElementsAre("element a was delivered, but never pushed"));
}

TEST_F(ElementLedgerTest, EachLossNeedsAReason) {
  for (const char* element : {"[a]", "[b]", "[c]"}) Push(element);
  ledger_.Logged("*2\r\n$1\r\nq\r\n$3\r\n[b]\r\n*2\r\n$1\r\nq\r\n$3\r\n[c]\r\n");
  ledger_.Moved("[c]");
  ledger_.Excuse("[a]");
  ledger_.Doubt(kPool);
  ledger_.Doubt({.database = 3, .lists = false});
  EXPECT_THAT(ledger_.Check(kOfferedAt - 1), ElementsAre(StartsWith("elements were lost: 2 ")));
  EXPECT_THAT(ledger_.Check(/*flushed=*/kOfferedAt), IsEmpty());
  ledger_.Doubt(kPool);
  EXPECT_THAT(ledger_.Check(0), IsEmpty());
}

TEST_F(ElementLedgerTest, APopOfUnknownOutcomeExcusesOnlyTheElementThatItTook) {
  const std::string pop = "*2\r\n$1\r\nq\r\n$3\r\n[a]\r\n";
  Push("[a]");
  ledger_.Doubt(kPool);
  ledger_.Logged("the reply of a move: $3\r\n[a]\r\n");
  EXPECT_THAT(ledger_.Check(0), ElementsAre(StartsWith("elements were lost: [a]")));
  for (int replica = 0; replica < 3; ++replica) ledger_.Logged("first" + pop);
  ledger_.Received("[a]");
  EXPECT_THAT(ledger_.Check(0), ElementsAre(StartsWith("elements were lost: [a]")));
  ledger_.Logged("second" + pop);
  EXPECT_THAT(ledger_.Check(0), IsEmpty());
}

TEST_F(ElementLedgerTest, APopThatTheRunMayHaveMissedStillNeedsADoubt) {
  Push("[a]");
  EXPECT_THAT(ledger_.Check(0, /*sees_all_pops=*/false), ElementsAre(StartsWith("elements were")));
  ledger_.Doubt(kPool);
  EXPECT_THAT(ledger_.Check(0, /*sees_all_pops=*/false), IsEmpty());
}

}  // namespace
}  // namespace kdb::sim
