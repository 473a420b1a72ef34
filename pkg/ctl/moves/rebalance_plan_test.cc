#include "pkg/ctl/moves/rebalance_plan.h"

#include <gmock/gmock.h>

#include "pkg/ctl/moves/move_test_util.h"

namespace kdb::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string ListError(const std::vector<std::string>& items) {
  const absl::Status status = ParseGroups(items).status();
  EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
  return std::string(status.message());
}

TEST(ParseGroups, SortsAndDropsDuplicates) {
  EXPECT_THAT(*ParseGroups({"3", "1", "3", "010", "2-4"}), ElementsAre(1, 2, 3, 4, 10));
  EXPECT_THAT(*ParseGroups({"18446744073709551615"}), ElementsAre(UINT64_MAX));
}

TEST(ParseGroups, NamesTheCause) {
  EXPECT_THAT(ListError({}), HasSubstr("empty"));
  EXPECT_THAT(ListError({"1", "0"}), HasSubstr("group 0 is the meta group"));
  EXPECT_THAT(ListError({"-1"}), HasSubstr("'-1' is not a group id"));
  EXPECT_THAT(ListError({"1;2"}), HasSubstr("'1;2' is not a group id"));
  EXPECT_THAT(ListError({"\x1b[2J"}), HasSubstr("'\\x1b[2J' is not"));
  EXPECT_THAT(ListError({"18446744073709551616"}), HasSubstr("too large"));
  EXPECT_THAT(ListError({"3-1"}), HasSubstr("write 1-3"));
  EXPECT_THAT(ListError({"1-18446744073709551615"}), HasSubstr("only 1024 slots"));
  EXPECT_THAT(ListError({"1-1024", "2000"}), HasSubstr("only 1024 slots"));
}

TEST(PlanFor, TakesAllJoinedGroupsByDefault) {
  catalog::Catalog catalog = TwoGroups(1024).catalog();
  catalog.add_groups()->set_gid(3);  // only registered
  const RebalancePlan plan = *PlanFor(catalog, {});
  EXPECT_THAT(plan.gids, ElementsAre(1, 2));
  EXPECT_THAT(plan.left_out, ElementsAre());
  EXPECT_EQ(plan.slots, 512);
  EXPECT_TRUE(plan.first_split);
}

TEST(PlanFor, KeepsALeavingGroupOnlyIfItIsNamed) {
  const catalog::Catalog catalog = WithSecondLeaving(TwoGroups(600)).catalog();
  EXPECT_THAT(PlanFor(catalog, {})->left_out, ElementsAre(2));
  EXPECT_EQ(PlanFor(catalog, {})->slots, 424);
  EXPECT_THAT(PlanFor(catalog, {1, 2})->left_out, ElementsAre());
  EXPECT_FALSE(PlanFor(catalog, {1, 2})->first_split);
}

TEST(PlanFor, CountsTheMovesThatAnotherListCancels) {
  const catalog::Catalog catalog = WithMove(TwoGroups(1024, 11, {1, 2}), 512, 1023).catalog();
  EXPECT_EQ(PlanFor(catalog, {1, 2})->replaced, 0);
  EXPECT_EQ(PlanFor(catalog, {1})->replaced, 1);
}

TEST(PlanFor, RefusesAListThatMetaWouldIgnore) {
  const catalog::Catalog catalog = WithMove(TwoGroups(512, 11, {1, 2}), 5, 9).catalog();
  EXPECT_THAT(PlanFor(catalog, {}).status().ToString(),
              HasSubstr("other slot migrations are under way"));
}

TEST(PlanFor, SaysWhyAGroupCannotTakeSlots) {
  catalog::Catalog catalog = TwoGroups(1024).catalog();
  catalog.add_groups()->set_gid(3);
  catalog.add_retired(4);
  EXPECT_THAT(PlanFor(catalog, {1, 3}).status().ToString(), HasSubstr("3 has not joined"));
  EXPECT_THAT(PlanFor(catalog, {1, 4}).status().ToString(), HasSubstr("4 is retired"));
  EXPECT_THAT(PlanFor(catalog, {5}).status().ToString(), HasSubstr("the groups are 1,2,3"));
  EXPECT_THAT(PlanFor({}, {}).status().ToString(), HasSubstr("no group has joined"));
}

}  // namespace
}  // namespace kdb::ctl
