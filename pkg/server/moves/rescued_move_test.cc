// Moves that meet a rescue. The tests play meta and the rescue's tool.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/redis/table/internal_commands.h"
#include "pkg/server/moves/mover_fixture_test.h"

namespace kdb::server {
namespace {

using namespace std::chrono_literals;

class RescuedMoveTest : public MoverTest {
 protected:
  // Returns the index of a new plan, which fills the slot of "a".
  uint64_t PlanRescue() {
    catalog::Rescue& rescue = *catalog_.mutable_rescue();
    rescue.set_move(catalog_.version() + 1);
    rescue.clear_left();
    rescue.add_left(slot_);
    Publish();
    return rescue.move();
  }
  // Sends an op for the slot of "a" to group 3.
  std::string Import(wire::ImportKind kind, uint64_t move) {
    const bool owns = kind == wire::ImportKind::kOwn;
    const wire::Import import{.kind = kind, .move = move, .slots = {slot_}};
    return group(3).RunInternal(
        {(owns ? redis::kKdbOwn : redis::kKdbImport).name, wire::EncodeImport(import)});
  }
  // Moves three slots to group 2, which goes down before the first such step. Two are in the step.
  void LoseTargetAt(kv::MoveStep::Kind kind) {
    group(1).before_step = [this, kind](const kv::MoveStep& step) {
      if (step.kind != kind || group(2).down) return;
      group(2).down = true;
      portion_ = step.slots;
    };
    Plan(2, {"a", "b", "c"});
    ASSERT_TRUE(RunUntil([this] { return group(2).down; }));
    loop_.RunFor(50ms);
  }

  const shard::Slot slot_ = shard::SlotOf("a");
  std::vector<shard::Slot> portion_;
};

TEST_F(RescuedMoveTest, NothingIsPurgedDuringARescueEvenWithAShortDisk) {
  group(1).disk_short = true;
  Abandon(3);
  Plan(2, {"a"});
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(group(1).StateOf(slot_), kv::SlotState::kMoved);
  catalog_.clear_rescue();
  Publish();
  loop_.RunFor(200ms);
  EXPECT_EQ(group(1).StateOf(slot_), kv::SlotState::kAbsent);
}

TEST_F(RescuedMoveTest, OnlyTheImportOfTheNewestPlanIsKept) {
  Abandon(2);
  Import(wire::ImportKind::kBegin, catalog_.rescue().abandoned_at());
  loop_.RunFor(200ms);
  EXPECT_THAT(group(3).steps, ::testing::ElementsAre(kv::MoveStep::Kind::kDrop));
  const uint64_t first = PlanRescue();
  Import(wire::ImportKind::kBegin, first);
  loop_.RunFor(5s);
  EXPECT_EQ(group(3).StateOf(slot_), kv::SlotState::kImporting);
  PlanRescue();
  loop_.RunFor(200ms);
  EXPECT_EQ(group(3).StateOf(slot_), kv::SlotState::kAbsent);
  EXPECT_THAT(Import(wire::ImportKind::kOwn, first), ::testing::StartsWith("-STALE"));
}

TEST_F(RescuedMoveTest, AnOwnThatOvertakesTheDropKeepsItsSlot) {
  Abandon(2);
  const uint64_t first = PlanRescue();
  Import(wire::ImportKind::kBegin, first);
  group(3).before_step = [&](const kv::MoveStep&) {
    EXPECT_THAT(Import(wire::ImportKind::kOwn, first), ::testing::StartsWith("+OK"));
  };
  PlanRescue();
  loop_.RunFor(1s);
  EXPECT_THAT(group(3).steps, ::testing::ElementsAre(kv::MoveStep::Kind::kDrop));
  EXPECT_EQ(group(3).StateOf(slot_), kv::SlotState::kOwned);
}

TEST_F(RescuedMoveTest, AnAttemptEndsAtOnceAndItsSlotsAreServedAgain) {
  LoseTargetAt(kv::MoveStep::Kind::kFreeze);
  ASSERT_EQ(group(1).StateOf(portion_[0]), kv::SlotState::kFrozen);
  catalog_.clear_moves();  // the source may skip the catalogs that show the move as cancelled
  Abandon(2);
  loop_.RunFor(50ms);
  EXPECT_EQ(group(1).StateOf(portion_[0]), kv::SlotState::kOwned);
}

TEST_F(RescuedMoveTest, AnAnnouncementEndsAtOnceAndHoldsUpNoOtherMove) {
  LoseTargetAt(kv::MoveStep::Kind::kHandOver);
  Plan(3, {"d"});
  Abandon(2);
  loop_.RunFor(300ms);
  EXPECT_EQ(owners_[shard::SlotOf("d")].gid, 3);
  group(2).down = false;
  loop_.RunFor(30s);
  EXPECT_EQ(group(2).state().stats().owned_slots, 0);
}

TEST_F(RescuedMoveTest, TheMoveEndsWhenTheRescueHasTakenTheHandedOverSlots) {
  LoseTargetAt(kv::MoveStep::Kind::kHandOver);
  Abandon(2);
  loop_.RunFor(5s);
  EXPECT_THAT(group(1).steps, ::testing::Contains(kv::MoveStep::Kind::kEnd));
  ASSERT_EQ(group(1).reports.size(), 1);
  EXPECT_FALSE(group(1).reports[0].ended());
  EXPECT_EQ(group(1).reports[0].progress().waits_for(), "the quorum-loss recovery of group 2");

  auto& slots = *catalog_.mutable_moves(0)->mutable_slots();
  slots.erase(slots.begin(), slots.begin() + 2);
  for (const shard::Slot slot : portion_) owners_[slot] = {.gid = 3, .epoch = catalog_.version()};
  Publish();
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(group(1).StateOf(portion_[0]), kv::SlotState::kMoved);
  catalog_.clear_rescue();
  Publish();
  loop_.RunFor(200ms);
  EXPECT_EQ(group(1).StateOf(portion_[0]), kv::SlotState::kAbsent);
  EXPECT_EQ(group(1).state().stats().owned_slots, shard::kSlots - 2);
}

}  // namespace
}  // namespace kdb::server
