#include "pkg/testing/commands/forms.h"

#include <gmock/gmock.h>

#include <set>

#include "absl/strings/str_join.h"

namespace kdb::testing {
namespace {

using ::testing::ElementsAre;

// All that a step expands to, with commas between the arguments.
std::set<std::string> Expansions(std::string_view step) {
  FormExpander expander(1, /*members=*/3, "executors");
  std::set<std::string> all;
  for (int i = 0; i < 200; ++i) all.insert(absl::StrJoin(expander.Expand(step), ","));
  return all;
}

TEST(FormsTest, GroupsAreOptionalOrRepeat) {
  EXPECT_THAT(Expansions("a ?b,c|d"), ElementsAre("a", "a,b,c", "a,b,d"));
  EXPECT_THAT(Expansions("+a"), ElementsAre("a", "a,a", "a,a,a"));
  EXPECT_THAT(Expansions("0..2*a,b"), ElementsAre("", "a,b", "a,b,a,b"));
  EXPECT_THAT(Expansions("* 1* *1"), ElementsAre("*,1*,*1"));
}

TEST(FormsTest, WordsTakeNumbersRepetitionsAndPlaceholders) {
  EXPECT_THAT(Expansions("k<-1..1>"), ElementsAre("k-1", "k0", "k1"));
  EXPECT_THAT(Expansions("<2*a<0..1>>"), ElementsAre("a0a0", "a0a1", "a1a0", "a1a1"));
  EXPECT_THAT(Expansions("(<$max> $none"), ElementsAre("(9223372036854775807"));
}

TEST(FormsTest, QuotesAndEscapesGiveAnyBytes) {
  EXPECT_THAT(Expansions(R"("+$m a|b" "" \x41\r\n\\)"), ElementsAre("+$m a|b,,A\r\n\\"));
}

TEST(FormsTest, TheMainStepIsTheMarkedOrTheLastOne) {
  EXPECT_THAT(Steps(R"(&a 1; *b ";"; c)"), ElementsAre("a 1", R"(b ";")", "c"));
  EXPECT_EQ(MainStep("a; *b *; c"), "b *");
  EXPECT_EQ(MainStep("a *; b"), "b");
  EXPECT_EQ(MainStep("!a"), "a");
}

}  // namespace
}  // namespace kdb::testing
