// Moves between groups whose clocks differ shorten no TTL, and lift no log time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/server/moves/mover_fixture_test.h"

namespace kdb::server {
namespace {

class PaddedMoverTest : public MoverTest {
 protected:
  using MoverTest::MoverTest;

  // Runs `action` before the source logs its first freeze.
  void AtFreeze(std::function<void()> action) {
    group(1).before_step = [action = std::move(action)](const kv::MoveStep& step) mutable {
      if (step.kind == kv::MoveStep::Kind::kFreeze && action) std::exchange(action, nullptr)();
    };
  }
  // Moves the slot of {a} to group 2, and returns the longest time for which it was frozen.
  int64_t MoveAndTimeFreezeMs() {
    Plan(2, {"a"});
    int64_t longest_ms = 0;
    for (int64_t frozen_ms = 0, ms = 0; ms < 10'000; ++ms) {
      if (group(2).StateOf(slot_) == kv::SlotState::kOwned) {
        EXPECT_LE(group(2).state().stats().log_time_ms, group(2).LogNowMs());
        return longest_ms;
      }
      loop_.RunFor(std::chrono::milliseconds(1));
      frozen_ms = group(1).StateOf(slot_) == kv::SlotState::kFrozen ? frozen_ms + 1 : 0;
      longest_ms = std::max(longest_ms, frozen_ms);
    }
    ADD_FAILURE() << "the move does not end";
    return longest_ms;
  }
  // Returns the last integer of the reply.
  int64_t NumberAt(uint64_t gid, const wire::CommandArgs& args) {
    const std::string reply = group(gid).Run(args);
    return std::stoll(reply.substr(reply.rfind(':') + 1));
  }
  int64_t TrueMs() const { return loop_.Now() / std::chrono::milliseconds(1); }

  const shard::Slot slot_ = shard::SlotOf("a");
};

// The parameter is the lead of the target's clocks.
class SkewedMoverTest : public PaddedMoverTest, public ::testing::WithParamInterface<int64_t> {
 protected:
  // Log time never goes back, so the group that is to lead jumps ahead.
  SkewedMoverTest() { group(GetParam() > 0 ? 2 : 1).clock.JumpWall(std::abs(GetParam())); }
};
INSTANTIATE_TEST_SUITE_P(Leads, SkewedMoverTest, ::testing::Values(-2000, -400, 0, 400, 2000));

TEST_P(SkewedMoverTest, NearTimesKeepTheirTtlAndDistantOnesTheirValue) {
  const int64_t end_ms = TrueMs() + 5000;
  group(1).Run({"SET", "{a}near", "v", "PX", "5000"});
  group(1).Run({"SET", "{a}far", "v", "PXAT", "1800000000123"});
  group(1).Run({"HSET", "{a}h", "f", "v"});
  group(1).Run({"HPEXPIRE", "{a}h", "5000", "FIELDS", "1", "f"});
  EXPECT_LT(MoveAndTimeFreezeMs(), 40);
  const auto kept =
      ::testing::AllOf(::testing::Ge(end_ms - TrueMs()), ::testing::Le(end_ms - TrueMs() + 20));
  EXPECT_THAT(NumberAt(2, {"PTTL", "{a}near"}), kept);
  EXPECT_THAT(NumberAt(2, {"HPTTL", "{a}h", "FIELDS", "1", "f"}), kept);
  EXPECT_EQ(NumberAt(2, {"PEXPIRETIME", "{a}far"}), 1'800'000'000'123);
  EXPECT_EQ(Counted("kdb_move_attempts_given_up_total"), 0);
}

TEST_P(SkewedMoverTest, WhatTheSourceHasHiddenStaysHidden) {
  group(1).Run({"HSET", "{a}h", "gone", "v", "left", "v"});
  AtFreeze([this] {
    group(1).Run({"SET", "{a}gone", "v", "PX", "1"});
    group(1).Run({"HPEXPIRE", "{a}h", "1", "FIELDS", "1", "gone"});
    group(1).clock.JumpWall(1);
    EXPECT_EQ(NumberAt(1, {"HLEN", "{a}h"}), 1);
  });
  MoveAndTimeFreezeMs();
  EXPECT_EQ(NumberAt(2, {"EXISTS", "{a}gone"}), 0);
  EXPECT_EQ(NumberAt(2, {"HLEN", "{a}h"}), 1);
}

TEST_P(SkewedMoverTest, AHoldKeepsTheSameKeysAlsoIfItBeginsDuringTheAttempt) {
  AtFreeze([this] {
    group(1).Run({"SET", "{a}gone", "v", "PX", "1"});
    group(1).clock.JumpWall(1);
    EXPECT_THAT(group(1).Run({"kdb.sethold", "for", "60"}, "a"), ::testing::StartsWith("*2"));
    group(1).Run({"SET", "{a}held", "v", "PXAT", "1"});
  });
  MoveAndTimeFreezeMs();
  EXPECT_EQ(NumberAt(2, {"EXISTS", "{a}gone"}), 0);
  EXPECT_EQ(NumberAt(2, {"EXISTS", "{a}held"}), 1);
}

TEST_F(PaddedMoverTest, AJumpOfTheSourceDoesNotProlongTheFreeze) {
  group(1).Run({"SET", "a", "v"});
  AtFreeze([this] { group(1).clock.JumpWall(900); });
  EXPECT_LT(MoveAndTimeFreezeMs(), 50);
  EXPECT_EQ(Counted("kdb_move_attempts_given_up_total"), 1);
}

TEST_F(PaddedMoverTest, ALeadThatOutgrowsThePadStartsTheAttemptAgain) {
  const int64_t end_ms = TrueMs() + 5000;
  group(1).Run({"SET", "a", "v", "PX", "5000"});
  AtFreeze([this] { group(2).clock.JumpWall(300); });
  EXPECT_LT(MoveAndTimeFreezeMs(), 50);
  EXPECT_GE(NumberAt(2, {"PTTL", "a"}), end_ms - TrueMs());
}

TEST_F(PaddedMoverTest, AHoldThatStartsInTheFutureHoldsUpNoMove) {
  group(1).Run({"SET", "a", "v"});
  group(1).Run({"kdb.sethold", "for", "60"}, "a");
  const std::string start = std::to_string(group(1).LogNowMs() + 30'000);
  group(1).Run({"kdb.sethold", "from", start}, "a");
  loop_.RunFor(2 * FakeGroup::kCommitTime);
  ASSERT_EQ(std::to_string(group(1).state().stats().hold.start_ms), start);
  MoveAndTimeFreezeMs();
  EXPECT_EQ(Counted("kdb_move_attempts_given_up_total"), 0);
}

class LongPaddedMoverTest : public PaddedMoverTest {
 protected:
  LongPaddedMoverTest() : PaddedMoverTest(Options()) {}

  static MoverOptions Options() {
    MoverOptions options;
    options.precious_bytes = 0;
    options.freeze_limit = std::chrono::milliseconds(100);
    return options;
  }
};

TEST_F(LongPaddedMoverTest, ACopyToALaggingTargetIsNotRepeated) {
  group(1).clock.JumpWall(400);
  group(1).Run({"SET", "a", "v"});
  group(1).before_step = [this](const kv::MoveStep& step) {
    group(2).down = step.kind == kv::MoveStep::Kind::kExport;
  };
  Plan(2, {"a"});
  loop_.RunFor(std::chrono::seconds(200));
  ASSERT_EQ(group(1).StateOf(slot_), kv::SlotState::kOwned);
  group(2).down = false;
  loop_.RunFor(std::chrono::seconds(3));
  EXPECT_EQ(group(2).StateOf(slot_), kv::SlotState::kOwned);
  EXPECT_EQ(std::ranges::count(group(1).steps, kv::MoveStep::Kind::kFreeze), 1);
  EXPECT_EQ(Counted("kdb_move_attempts_given_up_total"), 0);
}

}  // namespace
}  // namespace kdb::server
