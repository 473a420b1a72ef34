// A group is lost in the middle of a move, or of a command across groups.
#include "pkg/backup/rescue/fixture_test.h"
#include "pkg/rescue/report.h"
#include "pkg/rescue/survivors.h"

namespace kdb::backup {
namespace {

using Rescued = catalog::RescuedSlots;

Rescued::Source SourceOfSlot(const catalog::Rescue& report, shard::Slot slot) {
  for (const Rescued& part : report.parts()) {
    if (std::ranges::binary_search(part.slots(), slot)) return part.source();
  }
  ADD_FAILURE() << "the report lacks slot " << slot;
  return Rescued::EMPTY;
}

class LostInMoveTest : public RescueFixture, public ::testing::WithParamInterface<int> {
 protected:
  const shard::Slot slot_ = shard::SlotOf(KeyIn(1));
  const Records before_ = cluster_.Served();
};

TEST_P(LostInMoveTest, TheSourceIsLost) {
  BeginMove(slot_, 1, 2, GetParam());
  const uint64_t move = cluster_.catalog.moves(0).index();
  Lose(1);
  const catalog::Rescue report = Rescue(1).value();
  EXPECT_EQ(SourceOfSlot(report, slot_), GetParam() < 3 ? Rescued::COPY : Rescued::KEPT);
  // The old leader returns, and completes its move.
  const absl::Status owned =
      cluster_.Send(2, {.kind = wire::ImportKind::kOwn, .move = move, .slots = {slot_}});
  EXPECT_EQ(owned.ok(), GetParam() >= 3);
  EXPECT_TRUE(Live() == before_);
  EXPECT_TRUE(cluster_.catalog.moves().empty());
}

TEST_P(LostInMoveTest, TheTargetIsLost) {
  BeginMove(slot_, 1, 2, GetParam());
  Lose(2);
  if (GetParam() == 1) {
    // The source still holds the slot, and the rescue waits until it has ended the move.
    EXPECT_THAT(std::string(Rescue(2).status().message()),
                ::testing::HasSubstr("end the migration"));
    cluster_.catalog.clear_moves();
  }
  const catalog::Rescue report = Rescue(2).value();
  if (GetParam() > 1) {
    EXPECT_EQ(SourceOfSlot(report, slot_), GetParam() == 2 ? Rescued::HANDED_OVER : Rescued::COPY);
  }
  EXPECT_TRUE(Live() == before_);
}

TEST_P(LostInMoveTest, BothAreLost) {
  BeginMove(slot_, 1, 2, GetParam());
  Lose(1);
  Lose(2);
  ASSERT_EQ(Rescue({{1, 2}, {{3, {}}}}).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before_);
}

INSTANTIATE_TEST_SUITE_P(Steps, LostInMoveTest, ::testing::Range(1, 5));

class InterruptedTest : public RescueFixture {
 protected:
  // Returns the records once the attempt is returned, and then takes that return back.
  Records WithReturn(const Attempt& attempt) {
    const uint64_t end = End(1);
    Return(attempt);
    Records whole = cluster_.Served();
    cluster_.RollBack(1, end);
    EXPECT_FALSE(cluster_.Served() == whole);
    return whole;
  }
};

TEST_F(InterruptedTest, TheStoreHasASlotThatTheSourcePurgedAndTheCopyLacks) {
  Begin();
  const Records before = cluster_.Served();
  const uint64_t end = End(2);
  const shard::Slot slot = shard::SlotOf(KeyIn(1));
  BeginMove(slot, 1, 2, 4);
  cluster_.RollBack(2, end);
  Lose(2);
  EXPECT_THAT(std::string(Rescue(2).status().message()), ::testing::HasSubstr("no copy has slots"));
  with_store_ = true;
  EXPECT_EQ(SourceOfSlot(Rescue(2).value(), slot), Rescued::STORE);
  EXPECT_TRUE(Live() == before);
}

TEST_F(InterruptedTest, AMoveBackToAGroupThatHasNotPurgedCannotBegin) {
  const Records before = cluster_.Served();
  const shard::Slot slot = shard::SlotOf(KeyIn(1));
  BeginMove(slot, 1, 2, 3);
  catalog::Move& move = *cluster_.catalog.mutable_moves(0);
  meta::Owners owners = meta::OwnersOf(cluster_.catalog);
  owners[slot] = {.gid = 2, .epoch = move.index()};
  meta::SetOwners(owners, &cluster_.catalog);
  move.set_index(50);
  move.set_from(2);
  move.set_to(1);
  Lose(2);
  ASSERT_EQ(Rescue(2).status(), absl::OkStatus());
  EXPECT_FALSE(cluster_.Send(1, {.move = 50, .attempt = 1, .slots = {slot}}).ok());
  EXPECT_TRUE(Live() == before);
}

TEST_F(InterruptedTest, ALiveLenderGetsTheLostHomesDecision) {
  const Records whole = WithReturn(Commit());
  Lose(2);
  EXPECT_EQ(Rescue(2).value().completed_loans(), 1);
  EXPECT_TRUE(Live() == whole);
}

TEST_F(InterruptedTest, ALiveLenderAbortsWhatTheLostHomeHasNotRun) {
  const Records before = cluster_.Served();
  Lend();
  Lose(2);
  EXPECT_EQ(Rescue(2).value().undecided_loans(), 1);
  EXPECT_TRUE(Live() == before);
  EXPECT_TRUE(cluster_.group(1).state->ReadSlots()->loans->loans.empty());
}

TEST_F(InterruptedTest, ALostLenderGetsTheLiveHomesDecision) {
  const Records whole = WithReturn(Commit());
  Lose(1);
  ASSERT_EQ(Rescue(1).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == whole);
}

TEST_F(InterruptedTest, ALostLenderGetsTheLostHomesDecision) {
  const Records whole = WithReturn(Commit());
  Lose(1);
  Lose(2);
  ASSERT_EQ(Rescue({{1, 2}, {{3, {}}}}).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == whole);
}

TEST_F(InterruptedTest, AForgottenDecisionLowersTheReportedTime) {
  const int64_t lent_ms = Now();
  const Attempt attempt = Commit();
  WithReturn(attempt);
  Forget(attempt);
  clock_.Advance(std::chrono::seconds(5));
  cluster_.Log(1, kv::EntryKind::kOpenSession);
  Lose(1);
  EXPECT_EQ(rescue::WholeUntil(Rescue(1).value()), lent_ms - rescue::kClockMarginMs);
}

}  // namespace
}  // namespace kdb::backup
