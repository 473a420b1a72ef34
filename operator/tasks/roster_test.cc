#include "operator/tasks/roster.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>

namespace kdb::tasks {
namespace {

using State = catalog::Group::State;
constexpr State kJoined = catalog::Group::JOINED, kLeaving = catalog::Group::LEAVING;

// Group 1 owns all slots.
Roster Decide(int count, const std::map<uint64_t, State>& groups, const GroupObjects& objects,
              const Gids& retired = {}) {
  api::Cluster cluster;
  cluster.name = "my";
  cluster.shard_groups = count;
  catalog::Catalog catalog;
  for (const auto& [gid, state] : groups) {
    catalog::Group& group = *catalog.add_groups();
    group.set_gid(gid);
    group.set_state(state);
    group.add_members()->set_address(fmt::format("my-shard-{}-0", gid));
  }
  catalog.add_slots()->set_last(1023);
  catalog.mutable_slots(0)->set_gid(1);
  catalog.mutable_retired()->Assign(retired.begin(), retired.end());
  return RosterOf(cluster, catalog, objects);
}

TEST(RosterTest, PrefersJoinedGroupsThenLeavingOnesThenWaitingOnesThenNewIds) {
  const std::map<uint64_t, State> groups{
      {1, kJoined}, {3, catalog::Group::BORN}, {4, kLeaving}, {5, kJoined}};
  Gids expected;
  for (uint64_t gid : {1, 5, 4, 2, 3, 6, 7}) {
    expected.insert(gid);
    EXPECT_EQ(Decide(static_cast<int>(expected.size()), groups, {.sets = {2}}).chosen, expected);
  }
}

TEST(RosterTest, ANewIdIsAboveRetiredIdsAndLeftoverClaims) {
  EXPECT_EQ(Decide(2, {{1, kJoined}}, {}, {8}).fresh, Gids{9});
  const Roster roster = Decide(2, {{1, kJoined}}, {.claims = {1, 5}});
  EXPECT_EQ(roster.fresh, Gids{6});
  EXPECT_EQ(roster.waiting, Gids{});  // so nothing retires 5 and deletes its claims
  EXPECT_EQ(roster.retired, Gids{});
}

TEST(RosterTest, ARetiredIdIsListedWhileAnyObjectOfItIsLeft) {
  const Roster roster =
      Decide(2, {{1, kJoined}}, {.sets = {2}, .others = {3}, .claims = {4}}, {2, 3, 4, 5});
  EXPECT_EQ(roster.retired, (Gids{2, 3, 4}));
  EXPECT_EQ(roster.chosen, (Gids{1, 6}));
}

TEST(RosterTest, ALabelThatIsNoIdNamesNoGroup) {
  for (const char* label : {"", "x", "2x", "-1", "18446744073709551615"}) {
    EXPECT_EQ(GroupOfObject({{"metadata", {{"labels", {{api::kGroupLabel, label}}}}}}), 0u)
        << label;
  }
}

}  // namespace
}  // namespace kdb::tasks
