#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/server/moves/mover_fixture_test.h"

namespace kdb::server {
namespace {

using namespace std::chrono_literals;
using Kind = kv::MoveStep::Kind;
using kv::SlotState;
using metapb::MoveProgress;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::Not;

const shard::Slot kSlotOfA = shard::SlotOf("a");

// Runs `act` once, just before the group applies its first step of this kind.
void Before(FakeGroup& group, Kind kind, std::function<void()> act) {
  group.before_step = [kind, act = std::move(act)](const kv::MoveStep& step) mutable {
    if (step.kind == kind && act != nullptr) std::exchange(act, nullptr)();
  };
}

TEST_F(MoverTest, MovesInPortionsAndPurgesOnceAtTheEnd) {
  for (std::string_view key : {"a", "b", "c"}) group(1).Run({"SET", key, key});
  Plan(2, {"a", "b", "c"});
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_THAT(group(1).steps,
              ElementsAre(Kind::kExport, Kind::kFreeze, Kind::kHandOver, Kind::kExport,
                          Kind::kFreeze, Kind::kHandOver, Kind::kPurge));
  EXPECT_EQ(group(2).Run({"GET", "c"}), "$1\r\nc\r\n");
  EXPECT_EQ(group(2).state().stats().keys, 3);
  EXPECT_EQ(group(2).state().stats().sessions, 1) << "the mover's session is closed";
  EXPECT_TRUE(group(1).reports.empty());
  EXPECT_EQ(Counted("kdb_move_slots_total"), 3);
  EXPECT_EQ(Counted("kdb_move_attempts_given_up_total"), 0);
}

TEST_F(MoverTest, SlotsAreServedBetweenTwoPortionsForLongerThanTheyWereFrozen) {
  std::vector<testing::SimLoop::Duration> freezes;
  group(1).before_step = [&](const kv::MoveStep& step) {
    if (step.kind == Kind::kFreeze) freezes.push_back(loop_.Now());
  };
  Plan(2, {"a", "b", "c"});
  ASSERT_TRUE(RunUntil([this] { return group(2).state().stats().owned_slots == 2; }));
  const auto thawed = loop_.Now();
  ASSERT_TRUE(RunToTheEnd());
  ASSERT_EQ(freezes.size(), 2);
  EXPECT_GE(freezes[1] - thawed, 3 * (thawed - freezes[0]));
}

TEST_F(MoverTest, EachScriptIsSentOncePerMove) {
  const std::string large = "return 1 --" + std::string(100'000, 'x');
  const std::string first = group(1).Run({"SCRIPT", "LOAD", large}).substr(5, 40);
  std::string second;
  Before(group(1), Kind::kHandOver, [&] {
    second = group(1).Run({"SCRIPT", "LOAD", "return 2"}).substr(5, 40);
  });
  Plan(2, {"a", "b", "c", "d", "e"});
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_LT(Counted("kdb_move_bytes_total"), 101'000);
  EXPECT_EQ(group(2).Run({"EVALSHA", first, "0"}, "a"), ":1\r\n");
  EXPECT_EQ(group(2).Run({"EVALSHA", second, "0"}, "a"), ":2\r\n");
}

TEST_F(MoverTest, TheWriteJustBeforeTheFreezeArrives) {
  Before(group(1), Kind::kFreeze, [this] { EXPECT_EQ(group(1).Run({"INCR", "a"}), ":1\r\n"); });
  Plan(2, {"a"});
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(group(2).Run({"INCR", "a"}), ":2\r\n");
}

TEST_F(MoverTest, APutThatFailsEndsTheAttemptAlthoughTheSealSucceeds) {
  int batches = 0;
  Before(group(1), Kind::kFreeze, [&] {
    group(1).Run({"SET", "a", std::string(300 << 10, 'x')});  // too large to share a batch
    group(2).has_room = [&batches] { return ++batches != 2; };
  });
  Plan(2, {"a"});
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(Counted("kdb_move_attempts_given_up_total"), 1);
  EXPECT_EQ(group(2).Run({"GET", "a"}).size(), (300 << 10) + 11);
}

TEST_F(MoverTest, ATargetThatStallsInTheFreezeLetsTheSourceServeOn) {
  Before(group(1), Kind::kFreeze, [this] { group(2).down = true; });
  Plan(2, {"a"});
  ASSERT_TRUE(RunUntil([this] { return group(1).StateOf(kSlotOfA) == SlotState::kFrozen; }));
  loop_.RunFor(510ms);
  EXPECT_EQ(group(1).Run({"INCR", "a"}), ":1\r\n");
  ASSERT_TRUE(RunUntilItWaitsFor(MoveProgress::TARGET));
  group(2).down = false;
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(group(2).Run({"INCR", "a"}), ":2\r\n");
}

TEST_F(MoverTest, ThePauseAfterAFailedAttemptDoesNotKeepSlotsFromTheirNewOwner) {
  bool room = false;
  group(2).has_room = [&room] { return room; };
  Plan(2, {"a"});
  loop_.RunFor(10s);  // the pauses grow to seconds
  room = true;
  group(1).loses_result_of = Kind::kHandOver;
  ASSERT_TRUE(RunUntil([this] { return group(1).StateOf(kSlotOfA) == SlotState::kMoved; }));
  loop_.RunFor(200ms);
  EXPECT_EQ(group(2).StateOf(kSlotOfA), SlotState::kOwned);
}

TEST_F(MoverTest, WaitsForRoomAndLetsALaterMovePass) {
  bool room = false;
  group(2).has_room = [&room] { return room; };
  Plan(2, {"a"});
  ASSERT_TRUE(RunUntilItWaitsFor(MoveProgress::ROOM));
  EXPECT_TRUE(group(1).steps.empty());
  Plan(3, {"b"});
  ASSERT_TRUE(RunUntil([this] { return owners_[shard::SlotOf("b")].gid == 3; }));
  room = true;
  EXPECT_TRUE(RunToTheEnd());
}

TEST_F(MoverTest, WaitsWhileTheLogTimesDiffer) {
  group(1).clock.JumpWall(5000);
  Plan(2, {"a"});
  ASSERT_TRUE(RunUntilItWaitsFor(MoveProgress::CLOCKS));
  EXPECT_THAT(group(1).reports[0].progress().waits_for(), ::testing::HasSubstr("5 s behind"));
  EXPECT_TRUE(group(1).steps.empty());
  group(2).clock.JumpWall(4500);
  EXPECT_TRUE(RunToTheEnd());
}

TEST_F(MoverTest, MovesKeysOutOfAndIntoAGroupWhoseClocksWereAhead) {
  constexpr int64_t kYearMs = 365 * int64_t{86'400'000};
  group(1).calendar = {group(1).clock.WallMillis(), kYearMs};
  group(2).clock.JumpWall(2000);
  group(1).Run({"SET", "a", "1", "EX", "100"});
  Plan(2, {"a"});
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_THAT(group(2).Run({"TTL", "a"}), ::testing::AnyOf(":100\r\n", ":99\r\n"));
  EXPECT_LE(group(2).state().stats().log_time_ms, group(2).LogNowMs());
  Plan(1, {"a"}, /*from=*/2);
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_THAT(group(1).Run({"TTL", "a"}), ::testing::AnyOf(":100\r\n", ":99\r\n"));
  EXPECT_LE(group(1).state().stats().log_time_ms, group(1).LogNowMs());
}

TEST_F(MoverTest, AJumpDuringAnAttemptEndsItAndDoesNotSpread) {
  group(1).before_step = [this](const kv::MoveStep& step) {
    if (step.kind == Kind::kFreeze) group(1).clock.JumpWall(60'000);
  };
  Plan(2, {"a"});
  ASSERT_TRUE(RunUntilItWaitsFor(MoveProgress::CLOCKS));
  EXPECT_THAT(group(1).steps, Not(Contains(Kind::kHandOver)));
  EXPECT_LE(group(2).state().stats().log_time_ms, group(2).LogNowMs());
  loop_.RunFor(std::chrono::milliseconds(50));
  EXPECT_EQ(group(1).Run({"SET", "a", "served"}), "+OK\r\n");
}

TEST_F(MoverTest, StopsAtASlotWhoseRecordsAreMissing) {
  group(1).Run({"SET", "a", "1"});
  loop_.RunFor(5ms);
  const std::string head = kv::RecordsOfSlot(kSlotOfA).lower + '\0' + "a";
  auto batch = group(1).engine->NewBatch();
  batch->Delete(head);
  ASSERT_TRUE(group(1).engine->Write(*batch).ok());
  Plan(2, {"a"});
  ASSERT_TRUE(RunUntilItWaitsFor(MoveProgress::DAMAGE));
  EXPECT_THAT(group(1).steps, Not(Contains(Kind::kFreeze)));
}

TEST_F(MoverTest, ANewLeaderGoesOnAfterEachStep) {
  for (const auto& [key, kind] : {std::pair("a", Kind::kExport), std::pair("b", Kind::kFreeze),
                                  std::pair("c", Kind::kHandOver), std::pair("d", Kind::kPurge)}) {
    group(1).Run({"SET", key, "1"});
    Before(group(1), kind, [this] { ++group(1).term; });
    Plan(2, {key});
    ASSERT_TRUE(RunToTheEnd()) << key;
    EXPECT_EQ(group(2).Run({"INCR", key}), ":2\r\n");
    EXPECT_EQ(group(1).StateOf(shard::SlotOf(key)), SlotState::kAbsent);
  }
}

TEST_F(MoverTest, KeepsTheDataUntilTheTargetOwnsItAndMetaKnows) {
  group(1).disk_short = true;
  meta_down_ = true;
  Before(group(1), Kind::kHandOver, [this] { group(2).down = true; });
  Plan(2, {"a", "b", "c"});
  loop_.RunFor(15s);
  ASSERT_EQ(group(1).reports.size(), 1);
  EXPECT_EQ(group(1).reports[0].moved_size(), 0);
  EXPECT_EQ(group(1).reports[0].progress().wait(), MoveProgress::TARGET);
  group(2).down = false;
  loop_.RunFor(15s);
  EXPECT_EQ(group(1).reports[0].moved_size(), 3) << "moves go on without meta";
  EXPECT_THAT(group(1).steps, Not(Contains(Kind::kPurge)));
  meta_down_ = false;
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(group(1).StateOf(kSlotOfA), SlotState::kAbsent);
}

TEST_F(MoverTest, ACancelKeepsWhatWasHandedOverAndDropsTheRest) {
  const std::vector<std::string_view> keys = {"a", "b", "c"};
  for (std::string_view key : keys) group(1).Run({"SET", key, "1"});
  int freezes = 0;
  group(1).before_step = [&](const kv::MoveStep& step) {
    if (step.kind == Kind::kFreeze && ++freezes == 2) Cancel();
  };
  Plan(2, keys);
  ASSERT_TRUE(RunToTheEnd());
  EXPECT_EQ(group(2).state().stats().keys, 2);
  EXPECT_THAT(group(2).steps, ElementsAre(Kind::kDrop));
  for (std::string_view key : keys) {
    EXPECT_EQ(group(owners_[shard::SlotOf(key)].gid).Run({"INCR", key}), ":2\r\n");
  }
}

TEST_F(MoverTest, WritesThatOutrunThePassesAreSlowedDownAndTheMoveEnds) {
  bool throttled = false;
  int written = 0;
  Plan(2, {"a"});
  for (int ms = 0; ms < 5000 && !catalog_.moves().empty(); ++ms) {
    throttled |= group(1).throttle().active();
    for (int i = 0; i < 8; ++i) {
      written += group(1).Run({"INCR", fmt::format("{{a}}{}", i)}).empty() || i > 0 ? 0 : 1;
    }
    loop_.RunFor(1ms);
  }
  ASSERT_TRUE(catalog_.moves().empty());
  EXPECT_TRUE(throttled);
  EXPECT_FALSE(group(1).throttle().active());
  EXPECT_EQ(group(2).Run({"INCR", "{a}0"}), fmt::format(":{}\r\n", written + 1));
}

}  // namespace
}  // namespace kdb::server
