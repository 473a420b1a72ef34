// Plans by weight and the balancer, on meta's real rules. The tests supply reports and time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "pkg/balance/weights_test.h"
#include "pkg/meta/apply_levels.h"
#include "pkg/meta/balance/auto_balance.h"
#include "pkg/meta/balance/balance_rules.h"
#include "pkg/meta/balance/reports_test.h"
#include "pkg/meta/balance/spread.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/moves/move_plans.h"
#include "pkg/shard/goal.h"
#include "pkg/shard/only_databases.h"

namespace kdb::meta {
namespace {

using metapb::BalanceStatus;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Groups 1 and 2 have half of the slots each. Group 1 has two large databases.
class MetaBalanceTest : public ::testing::Test {
 protected:
  MetaBalanceTest() {
    catalog().set_version(index_);
    catalog().set_apply_level(kApplyLevel);
    *catalog().mutable_slots() = shard::RangesOfLayout(balance::EvenOver(2));
    for (uint64_t gid : {1, 2}) AddGroup(gid);
    Report(balance::EqualDatabases(2, balance::kLarge));
  }

  catalog::Catalog& catalog() { return *state_.mutable_catalog(); }
  shard::SlotGroups owners() { return shard::LayoutOf(catalog().slots()); }

  void AddGroup(uint64_t gid) {
    catalog::Group& group = *catalog().add_groups();
    group.set_gid(gid);
    group.set_state(catalog::Group::JOINED);
  }

  void Report(const balance::SlotWeights& weights) {
    reports_.clear();
    for (uint64_t gid : {1, 2}) {
      metapb::GroupUsage& usage = reports_.emplace_back();
      usage.set_gid(gid);
      usage.set_disk_bytes(100'000'000'000);
      usage.set_disk_free_bytes(50'000'000'000);
      usage.set_disk_warn_percent(85);
      *usage.mutable_weight() = ReportedWeightOf(weights, owners(), gid);
    }
  }

  // Returns the refusal.
  std::string Log(const metalog::Command& command) {
    return ApplyCommand(command, ++index_, &state_).message();
  }

  void FinishMoves() {
    const auto moves = catalog().moves();
    for (const catalog::Move& move : moves) {
      metalog::Command command;
      command.mutable_slots_moved()->set_from(move.from());
      metalog::SlotsMoved::Part& part = *command.mutable_slots_moved()->add_parts();
      part.set_index(move.index());
      part.set_to(move.to());
      *part.mutable_slots() = move.slots();
      EXPECT_EQ(Log(command), "");
    }
  }

  metapb::Plan Rebalance(const std::vector<uint64_t>& gids = {1, 2}) {
    const Spread spread = ChooseSpread(state_, gids, reports_);
    metalog::Command command;
    *command.mutable_set_groups() = spread.command;
    EXPECT_EQ(Log(command), "");
    *command.mutable_plan_moves() = SpreadPlan(state_, gids);
    command.mutable_plan_moves()->set_due_at(catalog().version());
    EXPECT_EQ(Log(command), "");
    EXPECT_EQ(catalog().moves_size(), spread.plan.steps_size());
    FinishMoves();
    return spread.plan;
  }

  std::string Pin(uint32_t slot) {
    metalog::Command command;
    command.mutable_set_balance()->add_pin(slot);
    return Log(command);
  }

  BalanceStatus Balance(int minutes) {
    catalog().mutable_balance()->set_on(true);
    for (int i = 0; i < minutes; ++i) {
      if (const auto command =
              balancer_.Step(catalog(), reports_, now_ += std::chrono::minutes(1))) {
        EXPECT_EQ(Log(*command), "");
      }
    }
    return balancer_.Status(catalog());
  }

  metalog::State state_;
  uint64_t index_ = 10;
  std::vector<metapb::GroupUsage> reports_;
  AutoBalance balancer_{balance::BalancerOptions()};
  SteadyTime now_;
};

TEST_F(MetaBalanceTest, APlanShowsTheWeightsBeforeAndAfter) {
  const metapb::Plan plan = Rebalance();
  EXPECT_TRUE(plan.by_weight());
  ASSERT_EQ(plan.groups_size(), 2);
  EXPECT_EQ(plan.groups(0).before().bytes(), 200'000'000u);
  EXPECT_EQ(plan.groups(0).after().bytes(), 100'000'000u);
  EXPECT_NE(owners()[64], owners()[128]);
}

TEST_F(MetaBalanceTest, HashedKeysGetThePlanByCounts) {
  Random random(1);
  Report(balance::WithNoise(balance::WithDatabases({{0, balance::kLarge + balance::kLoaded}}), 0.9,
                            random));
  AddGroup(3);
  EXPECT_FALSE(Rebalance({1, 2, 3}).by_weight());
  EXPECT_EQ(shard::MovesBetween(balance::EvenOver(2), owners()),
            shard::PlanRebalance(balance::EvenOver(2), balance::FirstGroups(3)));
  EXPECT_FALSE(catalog().has_balance());
}

TEST_F(MetaBalanceTest, AReportWithoutWeightsGivesANote) {
  reports_[1].clear_weight();
  EXPECT_THAT(Rebalance().note(), HasSubstr("group 2 reports no weights"));
}

TEST_F(MetaBalanceTest, OnlySettledWeightsReplaceAPlanByWeight) {
  const auto weights = balance::WithDatabases({{0, balance::kLoaded * 2}, {1, balance::kLoaded}});
  Report(weights);
  EXPECT_EQ(Rebalance().groups(0).after().slots(), 256u);
  EXPECT_THAT(Rebalance().steps(), IsEmpty()) << "reports from before the moves";
  Report(weights);
  EXPECT_THAT(Rebalance().steps(), IsEmpty());
  Report({});
  EXPECT_THAT(Rebalance().steps(), IsEmpty()) << "an idle cluster";
  reports_.clear();
  EXPECT_THAT(Rebalance().steps(), IsEmpty()) << "a new leader";
  Report(balance::WithDatabases({{0, balance::kLarge}}));
  reports_[0].mutable_weight()->set_settled_ms(59'000);
  EXPECT_THAT(Rebalance().note(), HasSubstr("the last plan stands"));
  reports_[0].mutable_weight()->set_settled_ms(60'000);
  EXPECT_EQ(Rebalance().groups(0).after().slots(), 512u);
  EXPECT_THAT(catalog().balance().goal(), IsEmpty());
}

TEST_F(MetaBalanceTest, ALayoutThatIsAsGoodAsTheLastPlanStays) {
  Rebalance();
  shard::SlotGroups by_hand = owners();
  std::swap(by_hand[64], by_hand[128]);
  *catalog().mutable_slots() = shard::RangesOfLayout(by_hand);
  Report(balance::EqualDatabases(2, balance::kLarge));
  EXPECT_THAT(Rebalance().steps(), IsEmpty());
}

TEST_F(MetaBalanceTest, AFlushInASmallClusterChangesNoPlan) {
  balance::SlotWeights weights = balance::EqualDatabases(4, {2e5, 0, 2000});
  Report(weights);
  EXPECT_TRUE(Rebalance().by_weight());
  for (size_t slot : {64, 128, 192, 256}) weights[slot].bytes /= owners()[slot] == 1 ? 10 : 1;
  Report(weights);
  EXPECT_THAT(Rebalance().steps(), IsEmpty());
}

TEST_F(MetaBalanceTest, APinnedSlotMovesOnlyWhenItsGroupLeaves) {
  EXPECT_THAT(Pin(1024), HasSubstr("1024"));
  EXPECT_EQ(Pin(1023), "");
  Report({});
  AddGroup(3);
  EXPECT_EQ(Rebalance({1, 2, 3}).groups(1).after().slots(), 341u);
  EXPECT_EQ(owners()[1023], 2u);
  Rebalance({1});
  EXPECT_EQ(owners(), balance::EvenOver(1));
}

TEST_F(MetaBalanceTest, APinnedDatabase0StaysTogetherUnderAPlanByWeightAndWhenItsGroupLeaves) {
  Rebalance({1});
  catalog() = shard::WithPins(catalog(), shard::PinsForOnlyDatabases(catalog(), 0b110));
  Report(balance::EqualDatabases(2, balance::kLarge));
  EXPECT_TRUE(Rebalance().by_weight());
  EXPECT_EQ(shard::GroupsOfDatabase0(owners()), std::set<uint64_t>{1});
  EXPECT_TRUE(owners()[64] == 2 || owners()[128] == 2);
  AddGroup(3);
  Report(balance::EqualDatabases(2, balance::kLarge));
  Rebalance({2, 3});
  EXPECT_EQ(shard::GroupsOfDatabase0(owners()), std::set<uint64_t>{3});
}

TEST_F(MetaBalanceTest, AGoalMustFitItsList) {
  metalog::Command command;
  command.mutable_set_groups()->add_gids(1);
  *command.mutable_set_groups()->mutable_goal() = catalog().slots();
  EXPECT_EQ(LevelOf(command), kBalanceLevel);
  EXPECT_THAT(Log(command), HasSubstr("does not spread all slots"));
}

TEST_F(MetaBalanceTest, TheBalancerIsOffAtFirst) {
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(balancer_.Step(catalog(), reports_, now_ += std::chrono::hours(1)));
  }
  EXPECT_EQ(balancer_.Status(catalog()).state(), BalanceStatus::OFF);
}

TEST_F(MetaBalanceTest, OneMoveRunsAtATimeAndSaysWhy) {
  for (int i = 0; i < kMaxBalanceMoves; ++i) catalog().mutable_balance()->add_moves();
  EXPECT_EQ(Balance(60).text(),
            "group 1 had 100 % of the bytes, and the mean is 50 %; moving slot 128 (database 2) to "
            "group 2 leaves neither above 50 %");
  EXPECT_EQ(catalog().moves_size(), 1);
  EXPECT_EQ(catalog().balance().moves_size(), kMaxBalanceMoves);
  FinishMoves();
  EXPECT_THAT(Rebalance().steps(), IsEmpty());
}

TEST_F(MetaBalanceTest, APinOvertakesAMoveThatIsNotLoggedYet) {
  Balance(10);
  const auto move = balancer_.Step(catalog(), reports_, now_ += std::chrono::minutes(1));
  EXPECT_EQ(Pin(64) + Pin(128), "");
  EXPECT_THAT(Log(move.value()), HasSubstr("the catalog has changed"));
  EXPECT_EQ(Balance(60).state(), BalanceStatus::UNEVEN);
}

TEST_F(MetaBalanceTest, TheBalancerPausesForOtherWorkAndDoubtfulReports) {
  const std::map<std::string, std::function<void()>> causes{
      {"a quorum-loss recovery", [&] { catalog().mutable_rescue(); }},
      {"is demoted", [&] { catalog().mutable_demotion(); }},
      {"is a standby", [&] { catalog().mutable_standby(); }},
      {"a restore", [&] { catalog().mutable_slots()->RemoveLast(); }},
      {"cordoned", [&] { catalog().mutable_groups(1)->add_cordons(); }},
      {"leaving", [&] { catalog().mutable_groups(1)->set_state(catalog::Group::LEAVING); }},
      {"not reported lately", [&] { reports_[1].set_age_ms(6000); }},
      {"no weights", [&] { reports_[1].clear_weight(); }},
      {"pods restart", [&] { balancer_.Pause(now_ + std::chrono::minutes(21), "pods restart"); }}};
  const catalog::Catalog calm = catalog();
  for (const auto& [text, cause] : causes) {
    cause();
    EXPECT_THAT(Balance(20).text(), HasSubstr(text));
    catalog() = calm;
    Report(balance::EqualDatabases(2, balance::kLarge));
    EXPECT_EQ(Balance(10).state(), BalanceStatus::WATCHING) << text;
  }
}

TEST_F(MetaBalanceTest, NoSlotMovesOntoADiskThatItWouldFill) {
  reports_[1].set_disk_free_bytes(15'100'000'000);
  EXPECT_EQ(Balance(60).state(), BalanceStatus::UNEVEN);
  EXPECT_THAT(Rebalance().note(), HasSubstr("disks of group 2 may be too small"));
}

TEST_F(MetaBalanceTest, APlanKeepsAllOfItsNotes) {
  const auto note = [this](const std::vector<uint64_t>& gids) {
    return ChooseSpread(state_, gids, reports_).plan.note();
  };
  EXPECT_EQ(note({1, 2}), "");
  reports_[0].mutable_weight()->set_settled_ms(0);
  reports_[1].set_disk_free_bytes(15'100'000'000);
  EXPECT_THAT(note({1, 2}), ::testing::ContainsRegex("group 1 changed.*; the disks of group 2"));
  EXPECT_THAT(note({2}), ::testing::ContainsRegex("uncertain.*too small"));
}

TEST_F(MetaBalanceTest, ARestOutlastsALeaderAndSoDoesItsEnd) {
  catalog().mutable_slots(0)->set_epoch(7);
  Balance(60);
  balancer_.StartOver();
  EXPECT_EQ(Balance(361).state(), BalanceStatus::UNEVEN);
  EXPECT_EQ(catalog().balance().rested_epoch(), 7u);
  balancer_.StartOver();
  EXPECT_EQ(Balance(10).state(), BalanceStatus::WATCHING);
  EXPECT_EQ(Balance(1).state(), BalanceStatus::MOVING);
}

TEST_F(MetaBalanceTest, TheStatusNamesTheSlotThatIsTooHeavy) {
  Report(balance::WithDatabases({{3, balance::kLoaded * 3}}));
  const BalanceStatus status = Balance(11);
  EXPECT_EQ(status.state(), BalanceStatus::SLOT_TOO_HEAVY);
  EXPECT_EQ(status.database(), 3u);
  EXPECT_THAT(status.text(),
              HasSubstr("slot 192 (database 3) of group 1 has too much of the load"));
}

}  // namespace
}  // namespace kdb::meta
