#include "pkg/rescue/findings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::rescue {
namespace {

using ::testing::HasSubstr;

TEST(FindingsTest, NothingFoundIsNoText) { EXPECT_EQ(FormatFindings({}), ""); }

TEST(FindingsTest, DamageNamesItsSlotsAndWhoHasThem) {
  Findings findings;
  findings.damaged["member 3"] = {"", {5, 6, 9}, true, {"its functions"}};
  findings.stand_ins["member 1"] = {5, 6};
  EXPECT_THAT(
      FormatFindings(findings),
      HasSubstr("member 3 is damaged: slots 5-6,9 cannot be read; the end of its log cannot "
                "be applied; the copy has lost its functions\n"
                "slots 5-6 come from member 1 instead\n"));
}

TEST(FindingsTest, ASearchThatFailedDoesNotLookLikeAnEmptyOne) {
  Findings findings;
  findings.more_half_transactions = true;
  EXPECT_THAT(FormatFindings(findings), HasSubstr("was incomplete"));
}

TEST(FindingsTest, KeysStayOnOneLine) {
  Findings findings;
  findings.half_transactions.insert({1, 2, {{0, "a\n\"b"}, {3, "c"}}, false});
  EXPECT_THAT(FormatFindings(findings),
              HasSubstr(R"(lost in group 2: "a\n\"b", "c" (database 3); its keys in the lost)"));
  EXPECT_LT(Describe(Key{0, std::string(100'000, 'k')}).size(), 300);
}

}  // namespace
}  // namespace kdb::rescue
