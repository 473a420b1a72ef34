#include "pkg/testing/sim/rescue/journal.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// The reported time is second 10, and the plan is made at second 20.
class JournalTest : public ::testing::Test {
 protected:
  // The deed lasts for one second.
  Deed& Add(bool writes, std::vector<size_t> keys, int second, Outcome outcome = Outcome::kDone) {
    return journal_[journal_.Add({.writes = writes,
                                  .keys = std::move(keys),
                                  .proxy = "p1.1",
                                  .began = std::chrono::seconds(second),
                                  .ended = std::chrono::seconds(second + 1),
                                  .outcome = outcome})];
  }
  std::vector<std::string> Judge(std::string first, std::string second = "") {
    after_.values = {std::move(first), std::move(second)};
    return journal_.Judge(after_);
  }

  Journal journal_;
  Aftermath after_{.values = {},
                   .whole_until = std::chrono::seconds(10),
                   .planned_at = std::chrono::seconds(20),
                   .exposed = [](size_t, const std::string&) { return true; }};
};

TEST_F(JournalTest, OnlyWritesBetweenTheReportedTimeAndThePlanMayBeLost) {
  for (const int second : {5, 15, 25}) Add(true, {0}, second);
  EXPECT_THAT(Judge("<0><2>"), IsEmpty());
  EXPECT_EQ(journal_.CountLost(after_.values), 1);
  EXPECT_THAT(Judge("<2>"), ElementsAre(HasSubstr("before the reported time")));
  EXPECT_THAT(Judge("<0>"), ElementsAre(HasSubstr("after the plan")));
  after_.heard_proxies = std::set<std::string>{"p2.1"};
  EXPECT_THAT(Judge("<0>"), IsEmpty());
}

TEST_F(JournalTest, OtherGroupsLoseNothing) {
  Add(true, {0}, 15);
  after_.exposed = [](size_t, const std::string&) { return false; };
  EXPECT_THAT(Judge(""), ElementsAre(HasSubstr("only groups that were not lost")));
}

TEST_F(JournalTest, CompleteCopiesLeaveNoHalfOfATransaction) {
  Add(true, {0, 1}, 15, Outcome::kOpen);
  EXPECT_THAT(Judge("<0>", ""), IsEmpty());
  after_.complete = true;
  EXPECT_THAT(Judge("<0>", ""), ElementsAre(HasSubstr("half of transaction <0>")));
  EXPECT_THAT(Judge("", ""), IsEmpty());
  EXPECT_THAT(Judge("<0>", "<0>"), IsEmpty());
}

TEST_F(JournalTest, OnlyAForkedLogRepeatsAWriteOrHasARefusedOne) {
  Add(true, {0}, 15);
  Add(true, {1}, 15, Outcome::kNothing);
  EXPECT_THAT(Judge("<0><0>", "<1>"), ElementsAre(HasSubstr("twice"), HasSubstr("refused")));
  after_.forked = true;
  EXPECT_THAT(Judge("<0><0>", "<1>"), IsEmpty());
}

TEST_F(JournalTest, AReadAfterThePlanSeesTheRescuedValue) {
  Add(true, {0}, 15);
  Add(true, {0}, 22);
  Deed& read = Add(false, {0}, 25);
  read.values = {"<1>"};
  EXPECT_THAT(Judge("<1>"), IsEmpty());
  read.values = {"<0>"};
  EXPECT_THAT(Judge("<1>"), ElementsAre(HasSubstr("after the plan")));
  read.values = {""};
  EXPECT_THAT(Judge("<1>"), ElementsAre(HasSubstr("lacks the earlier write <1>")));
}

}  // namespace
}  // namespace kdb::sim
