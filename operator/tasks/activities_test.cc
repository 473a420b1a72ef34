#include "operator/tasks/activities.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::tasks {
namespace {

using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAre;

// Each activity runs in group 1.
std::vector<Activity> BlockersOf(Activity next, uint64_t gid = 2) {
  std::vector<Activity> blockers;
  for (int i = 0; i <= static_cast<int>(Activity::kLeaderBalancing); ++i) {
    Activities activities;
    activities.Add({.activity = static_cast<Activity>(i), .end = "its end", .gid = 1});
    if (!activities.Await(next, "Reason", gid).done()) blockers.push_back(static_cast<Activity>(i));
  }
  return blockers;
}

TEST(ActivitiesTest, OnlyItsOwnGroupsQuorumLossStopsARepair) {
  EXPECT_THAT(BlockersOf(Activity::kRepair), IsEmpty());
  EXPECT_THAT(BlockersOf(Activity::kRepair, 1), UnorderedElementsAre(Activity::kQuorumLoss));
}

TEST(ActivitiesTest, PlannedWorkWaitsAsTheManualSays) {
  using enum Activity;
  EXPECT_THAT(BlockersOf(kRestart), UnorderedElementsAre(kRecovery, kRepair, kMemberMove));
  EXPECT_THAT(BlockersOf(kMemberMove),
              UnorderedElementsAre(kRecovery, kQuorumLoss, kRepair, kRestart, kSlotMigration));
  EXPECT_THAT(BlockersOf(kSlotMigration),
              UnorderedElementsAre(kRecovery, kQuorumLoss, kRestart, kMemberMove, kMoveSeries));
  EXPECT_THAT(BlockersOf(kLeaderBalancing), SizeIs(static_cast<int>(kLeaderBalancing)));
}

}  // namespace
}  // namespace kdb::tasks
