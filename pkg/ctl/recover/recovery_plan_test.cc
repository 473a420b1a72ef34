#include "pkg/ctl/recover/recovery_plan.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/ctl/recover/recovery_report.h"
#include "pkg/shard/goal.h"
#include "pkg/shard/slot.h"

namespace kdb::ctl {
namespace {

// At first group 1 owns all slots, and group 2 has none.
class RecoveryPlanTest : public ::testing::Test {
 protected:
  using Claim = backuppb::SlotClaim;

  RecoveryPlanTest() {
    cached_.set_cluster_id("c1");
    cached_.set_version(50);
    for (uint64_t gid : {1, 2}) {
      catalog::Group* group = cached_.add_groups();
      group->set_gid(gid);
      group->set_state(catalog::Group::JOINED);
      *group->add_members() = Answers(gid).members(0).member();
    }
    catalog::SlotRange* range = cached_.add_slots();
    range->set_last(1023);
    range->set_gid(1);
    range->set_epoch(1);
  }

  memberpb::ListMembersReply& Answers(uint64_t gid) {
    memberpb::ListMembersReply& reply = groups_[gid].members;
    reply.set_leader(1);
    catalog::Member* member = reply.add_members()->mutable_member();
    member->set_id(1);
    member->set_address(fmt::format("kv-{}:1", gid));
    return reply;
  }
  void Has(uint64_t gid, uint32_t first, uint32_t last, Claim::Kind kind, uint64_t epoch,
           uint64_t peer = 0) {
    Claim* claim = groups_[gid].mark.add_claims();
    claim->set_first(first);
    claim->set_last(last);
    claim->set_kind(kind);
    claim->set_epoch(epoch);
    claim->set_peer(peer);
  }
  // Move 40 takes the slots up to `last` from group 1 to group 2.
  void Moving(uint32_t last) {
    catalog::Move* move = cached_.add_moves();
    move->set_index(40);
    move->set_from(1);
    move->set_to(2);
    for (uint32_t slot = 0; slot <= last; ++slot) move->add_slots(slot);
  }

  recoverypb::RecoverRequest Plan() const { return PlanRecovery(cached_, groups_, lost_).value(); }
  // The owners as slots:gid@epoch, and then the moves.
  std::string Outcome() const {
    const auto plan = PlanRecovery(cached_, groups_, lost_);
    if (!plan.ok()) return plan.status().ToString();
    std::vector<std::string> words;
    for (const catalog::SlotRange& r : plan->catalog().slots()) {
      words.push_back(fmt::format("{}-{}:{}@{}", r.first(), r.last(), r.gid(), r.epoch()));
    }
    for (const catalog::Move& m : plan->catalog().moves()) {
      EXPECT_TRUE(m.cancelled());
      words.push_back(fmt::format("move {} {}>{} {}", m.index(), m.from(), m.to(),
                                  shard::FormatSlots({m.slots().begin(), m.slots().end()})));
    }
    return fmt::format("{}", fmt::join(words, " "));
  }

  catalog::Catalog cached_;
  FactsByGroup groups_;
  std::set<uint64_t> lost_;
};

TEST_F(RecoveryPlanTest, AQuietClusterKeepsItsCatalog) {
  Has(1, 0, 1023, Claim::HELD, 1);
  cached_.set_apply_level(7);
  cached_.add_retired(7);
  cached_.add_users()->set_rules("on #secret-hash");
  for (catalog::Group& group : *cached_.mutable_groups()) group.set_leader(1);
  EXPECT_EQ(Plan().catalog().DebugString(), cached_.DebugString());
  for (const Output output : {Output::kText, Output::kJson}) {
    EXPECT_THAT(DescribeRecovery(Plan(), {}, groups_, {}, output),
                ::testing::AllOf(::testing::HasSubstr("kv-2:1 does not answer"),
                                 ::testing::Not(::testing::HasSubstr("secret"))));
  }
}

TEST_F(RecoveryPlanTest, NewNumbersAreFarAboveVersionsAndEpochs) {
  Has(1, 0, 1023, Claim::HELD, 1);
  EXPECT_EQ(Plan().index_base(), kIndexBaseStep);
  cached_.set_version(kIndexBaseStep - 1);
  EXPECT_EQ(Plan().index_base(), 2 * kIndexBaseStep);
  Has(2, 5, 5, Claim::HELD, 2 * kIndexBaseStep + 9);
  EXPECT_EQ(Plan().index_base(), 3 * kIndexBaseStep);
}

TEST_F(RecoveryPlanTest, ClosedGroupsBringBackADemotionThatIsNewerThanTheCatalog) {
  Has(1, 0, 1023, Claim::HELD, 1);
  for (auto& [gid, facts] : groups_) facts.mark.set_closed_for(60);
  cached_.set_plan_due(true);
  EXPECT_EQ(Plan().catalog().demotion().ShortDebugString(), "index: 60");
  EXPECT_EQ(Plan().catalog().apply_level(), 8);
  EXPECT_FALSE(Plan().catalog().plan_due());
  EXPECT_THAT(DescribeRecovery(Plan(), {}, groups_, {}, Output::kText),
              ::testing::HasSubstr("the cluster stays demoted"));
  cached_.mutable_demotion()->set_index(45);
  cached_.mutable_demotion()->set_successor("of an earlier switchover");
  EXPECT_EQ(Plan().catalog().demotion().ShortDebugString(), "index: 60");
  cached_.clear_demotion();
  cached_.set_reopened(61);
  EXPECT_FALSE(Plan().catalog().has_demotion());
}

TEST_F(RecoveryPlanTest, ADemotionBeginsAgainIfAGroupMayHaveReopened) {
  Has(1, 0, 1023, Claim::HELD, 1);
  cached_.mutable_demotion()->set_index(45);
  cached_.mutable_demotion()->set_successor("c2");
  cached_.mutable_demotion()->set_final_ms(1000);
  groups_[1].mark.set_closed_for(45);
  EXPECT_EQ(Plan().catalog().demotion().ShortDebugString(), "index: 999999999 successor: \"c2\"");
  groups_[2].mark.set_closed_for(45);
  EXPECT_EQ(Plan().catalog().demotion().DebugString(), cached_.demotion().DebugString());
}

TEST_F(RecoveryPlanTest, AMoveKeepsTheSlotsThatItsTargetDoesNotHold) {
  Moving(29);
  Has(1, 0, 19, Claim::MOVED, 40, 2);
  Has(1, 20, 1023, Claim::HELD, 1);
  Has(2, 0, 9, Claim::HELD, 40);
  EXPECT_EQ(Outcome(), "0-9:2@40 10-1023:1@1 move 40 1>2 10-29");
  EXPECT_FALSE(Plan().catalog().plan_due());
}

TEST_F(RecoveryPlanTest, TheSourceMayHaveBeenAskedBeforeTheHandOver) {
  Moving(9);
  Has(1, 0, 1023, Claim::HELD, 1);
  Has(2, 0, 9, Claim::HELD, 40);
  EXPECT_EQ(Outcome(), "0-9:2@40 10-1023:1@1");
}

TEST_F(RecoveryPlanTest, ARebalanceIsPlannedAnewUnlessItWasCancelled) {
  Moving(511);
  cached_.add_wanted(1);
  cached_.add_wanted(2);
  Has(1, 0, 1023, Claim::HELD, 1);
  EXPECT_TRUE(Plan().catalog().plan_due());
  cached_.mutable_moves(0)->set_cancelled(true);
  EXPECT_FALSE(Plan().catalog().plan_due());
}

TEST_F(RecoveryPlanTest, APlanByWeightGoesOn) {
  Moving(0);
  cached_.add_wanted(1);
  cached_.add_wanted(2);
  Has(1, 0, 1023, Claim::HELD, 1);
  EXPECT_FALSE(Plan().catalog().plan_due());
  shard::SlotGroups goal = shard::LayoutOf(cached_.slots());
  goal[0] = 2;
  *cached_.mutable_balance()->mutable_goal() = shard::RangesOfLayout(goal);
  EXPECT_TRUE(Plan().catalog().plan_due());
}

TEST_F(RecoveryPlanTest, MovesAndAGroupThatTheCatalogLacksAreFound) {
  Answers(3);
  Has(1, 0, 9, Claim::GONE, 60);
  Has(1, 10, 1023, Claim::HELD, 1);
  Has(2, 0, 4, Claim::MOVED, 70, 3);
  Has(2, 5, 9, Claim::HELD, 60);
  EXPECT_EQ(Outcome(), "0-9:2@60 10-1023:1@1 move 70 2>3 0-4");
  const catalog::Group joined = Plan().catalog().groups(2);
  EXPECT_EQ(joined.state(), catalog::Group::JOINED);
  EXPECT_EQ(joined.members(0).address(), "kv-3:1");
  groups_.erase(3);
  EXPECT_THAT(Outcome(), ::testing::HasSubstr("UNAVAILABLE: slot 0 had an owner"));
}

TEST_F(RecoveryPlanTest, FirstSlotsThatMetaNeverHeardOfAreKept) {
  cached_.clear_slots();
  cached_.mutable_groups(0)->set_state(catalog::Group::BORN);
  Has(1, 0, 99, Claim::HELD, 1);
  EXPECT_EQ(Outcome(), "0-99:1@1");
  EXPECT_EQ(Plan().catalog().groups(0).state(), catalog::Group::JOINED);
}

TEST_F(RecoveryPlanTest, MembersAreThoseOfTheLeader) {
  Has(1, 0, 1023, Claim::HELD, 1);
  groups_[2].members.mutable_members(0)->mutable_member()->set_id(4);
  const catalog::Catalog catalog = Plan().catalog();
  EXPECT_EQ(catalog.groups(0).members_index(), 0u);
  EXPECT_EQ(catalog.groups(1).members(0).id(), 4u);
  EXPECT_EQ(catalog.groups(1).members_index(), 1u);
}

TEST_F(RecoveryPlanTest, OnlyAGroupWithoutSlotsMayBeSilent) {
  groups_.erase(1);
  Has(2, 0, 1022, Claim::HELD, 60);
  EXPECT_THAT(Outcome(), ::testing::HasSubstr("group 1 owns slot 1023, but has no leader"));
  Has(2, 1023, 1023, Claim::HELD, 60);
  EXPECT_EQ(Outcome(), "0-1023:2@60");
}

TEST_F(RecoveryPlanTest, ASlotThatWasPurgedNeedsItsNewOwner) {
  groups_.erase(2);
  Has(1, 0, 0, Claim::GONE, 60);
  Has(1, 1, 1023, Claim::HELD, 1);
  EXPECT_THAT(Outcome(), ::testing::HasSubstr("UNAVAILABLE: slot 0 had an owner"));
}

TEST_F(RecoveryPlanTest, TwoOwnersAreRefused) {
  Has(1, 0, 1023, Claim::HELD, 1);
  Has(2, 7, 7, Claim::HELD, 1);
  EXPECT_THAT(Outcome(), ::testing::HasSubstr("groups 1 and 2 both own slot 7"));
}

TEST_F(RecoveryPlanTest, AllGroupsMayBeLost) {
  Moving(9);
  groups_.clear();
  EXPECT_THAT(Outcome(), ::testing::HasSubstr("use --lost 1 "));
  lost_ = {1, 2};
  EXPECT_EQ(Outcome(), "0-1023:1@1 move 40 1>2 0-9");
  const recoverypb::RecoverRequest plan = Plan();
  for (const catalog::Group& group : plan.catalog().groups()) {
    EXPECT_EQ(group.state(), catalog::Group::ABANDONED);
  }
  EXPECT_THAT(DescribeRecovery(plan, {}, groups_, {}, Output::kText),
              ::testing::HasSubstr("group 2 is abandoned for good"));
}

TEST_F(RecoveryPlanTest, ALiveTargetKeepsWhatALostSourceHandedOver) {
  Moving(511);
  cached_.add_wanted(1);
  cached_.add_wanted(2);
  lost_ = {1};
  Has(2, 0, 9, Claim::HELD, 40);
  Has(2, 10, 19, Claim::GONE, 0);
  EXPECT_EQ(Outcome(), "0-9:2@40 10-1023:1@1 move 40 1>2 10-511");
  EXPECT_FALSE(Plan().catalog().plan_due());
}

TEST_F(RecoveryPlanTest, SlotsHandedOverToALostTargetStayInTheirMove) {
  lost_ = {2};
  Has(1, 0, 9, Claim::MOVED, 60, 2);
  Has(1, 10, 1023, Claim::HELD, 1);
  EXPECT_EQ(Outcome(), "0-1023:1@1 move 60 1>2 0-9");
}

TEST_F(RecoveryPlanTest, ARescueUnderWayIsKeptAndReturnedMembersDoNotCount) {
  cached_.mutable_groups(1)->set_state(catalog::Group::ABANDONED);
  cached_.add_abandoned(2);
  cached_.add_rescues()->set_index(7);
  cached_.mutable_rescue()->set_move(45);
  for (const uint32_t slot : {0, 1}) cached_.mutable_rescue()->add_left(slot);
  Answers(3);
  Has(1, 0, 1, Claim::MOVED, 40, 2);
  Has(1, 2, 1023, Claim::HELD, 1);
  Has(2, 0, 1, Claim::HELD, 40);
  Has(3, 0, 0, Claim::HELD, 45);
  EXPECT_EQ(Outcome(), "0-0:3@45 1-1023:1@1");
  const catalog::Catalog catalog = Plan().catalog();
  EXPECT_EQ(catalog.groups(1).state(), catalog::Group::ABANDONED);
  EXPECT_EQ(catalog.rescue().move(), 45u);
  EXPECT_THAT(catalog.rescue().left(), ::testing::ElementsAre(1));
  EXPECT_EQ(catalog.rescues(0).index(), 7u);
  EXPECT_THAT(catalog.abandoned(), ::testing::ElementsAre(2));
}

TEST_F(RecoveryPlanTest, ARescuedGroupDoesNotComeBack) {
  cached_.add_abandoned(7);
  cached_.add_retired(7);
  Answers(7);
  Has(7, 0, 1023, Claim::HELD, 1);
  Has(1, 0, 1023, Claim::HELD, 1);
  EXPECT_EQ(Outcome(), "0-1023:1@1");
  EXPECT_EQ(Plan().catalog().groups_size(), 2);
}

}  // namespace
}  // namespace kdb::ctl
