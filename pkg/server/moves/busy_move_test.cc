// A large slot is copied once, whatever its writers and its target do.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/server/moves/mover_fixture_test.h"

namespace kdb::server {
namespace {

using namespace std::chrono_literals;

class BusyMoveTest : public MoverTest {
 protected:
  static constexpr uint64_t kKeys = 1000;
  static constexpr double kBytesPerKey = 240;  // on the wire, roughly

  BusyMoveTest()
      : MoverTest({.op_bytes = 1000,
                   .catch_up_bytes = 2000,
                   .precious_bytes = 10'000,
                   .freeze_records = 10}) {
    for (uint64_t key = 0; key < kKeys; ++key) Write(key);
    Plan(2, {"a"});
  }

  bool Write(uint64_t number) {
    const std::string key = fmt::format("{{a}}{}", number);
    const std::string value = fmt::format("{:200}", writes_);
    if (group(1).Run({"SET", key, value}).empty()) return false;
    ++writes_;
    values_[key] = value;
    return true;
  }
  // Tries many more writes than the mover can send, for a millisecond.
  void Flood() {
    for (int i = 0; i < 20; ++i) refused_ += Write(loop_.random().Uniform(2 * kKeys)) ? 0 : 1;
    loop_.RunFor(1ms);
  }
  void RunToTheMiddle() {
    ASSERT_TRUE(RunUntil([this] { return Counted("kdb_move_bytes_total") > 100'000; }));
  }
  void ExpectArrival(int given_up = 0) {
    ASSERT_TRUE(RunToTheEnd());
    for (const auto& [key, value] : values_) {
      ASSERT_EQ(group(2).Run({"GET", key}), "$200\r\n" + value + "\r\n") << key;
    }
    EXPECT_EQ(group(2).state().stats().keys, values_.size());
    EXPECT_EQ(Counted("kdb_move_attempts_given_up_total"), given_up);
    EXPECT_LT(Counted("kdb_move_bytes_total"), (1.05 + given_up) * writes_ * kBytesPerKey);
    EXPECT_FALSE(group(1).throttle().active());
  }

  std::map<std::string, std::string> values_;
  int writes_ = 0;
  int refused_ = 0;
};

TEST_F(BusyMoveTest, ASlotIsCopiedOnceAndOnlyItsWritersAreSlowed) {
  int idle_ms = 0;
  for (int ms = 0; group(1).steps.size() < 2; ++ms) {
    ASSERT_LT(ms, 5000);
    const int before = writes_;
    Flood();
    idle_ms = writes_ == before ? idle_ms + 1 : 0;
    ASSERT_LT(idle_ms, 50);
    ASSERT_EQ(group(1).Run({"SET", "b", "1"}), "+OK\r\n");
    ASSERT_LT(group(1).state().dirty().size().memory, 50'000);
  }
  EXPECT_GT(refused_, 1000);
  ExpectArrival();
}

TEST_F(BusyMoveTest, TheScanOvertakesWritersThatAppendAheadOfIt) {
  uint64_t next = 99'900'000;  // sorts after all other keys
  for (int ms = 0; group(1).steps.size() < 2; ++ms) {
    ASSERT_LT(ms, 4000);
    for (int i = 0; i < 8; ++i) next += Write(next) ? 1 : 0;
    loop_.RunFor(1ms);
  }
  EXPECT_GT(writes_, 1200);
  EXPECT_LT(writes_, 5000);
  ExpectArrival();
}

TEST_F(BusyMoveTest, AStalledTargetEndsTheThrottlingButNotTheAttempt) {
  RunToTheMiddle();
  for (int ms = 0; ms < 1000 && !group(1).throttle().active(); ++ms) Flood();
  ASSERT_TRUE(group(1).throttle().active());
  group(2).down = true;
  loop_.RunFor(2200ms);
  for (uint64_t key = 0; key < 100; ++key) ASSERT_TRUE(Write(key));
  loop_.RunFor(4min);
  EXPECT_EQ(group(1).reports.at(0).progress().wait(), metapb::MoveProgress::TARGET);
  group(2).down = false;
  ExpectArrival();
}

TEST_F(BusyMoveTest, ACopyThatStartsAgainIsNoProgress) {
  RunToTheMiddle();
  group(2).down = true;
  loop_.RunFor(6min);
  group(2).down = false;
  ExpectArrival(/*given_up=*/1);
  EXPECT_NEAR(Counted("kdb_move_progress_bytes_total"), kKeys * kBytesPerKey, 20'000);
}

TEST_F(BusyMoveTest, AMissedFreezeKeepsTheCopy) {
  // The first miss leaves a part of the last pass unsent, and the second a seal unanswered.
  for (const uint64_t changes : {50, 1}) {
    group(1).before_step = [&](const kv::MoveStep& step) {
      if (step.kind != kv::MoveStep::Kind::kFreeze) return;
      for (uint64_t key = 0; key < changes; ++key) EXPECT_TRUE(Write(key));
      group(2).down = true;
    };
    ASSERT_TRUE(RunUntil([this] { return group(2).down; }));
    loop_.RunFor(1100ms);
    EXPECT_TRUE(Write(kKeys + changes));
    group(1).before_step = [](const kv::MoveStep&) {};
    group(2).down = false;
  }
  ExpectArrival();
}

TEST_F(BusyMoveTest, AFlushLeavesNothingAtTheTarget) {
  RunToTheMiddle();
  ASSERT_EQ(group(1).Run({"FLUSHDB"}, "a"), "+OK\r\n");
  values_.clear();
  for (int ms = 0; ms < 5; ++ms) Flood();
  ExpectArrival();
  EXPECT_THAT(group(2).Run({"KEYS", "*"}, "a"),
              ::testing::StartsWith(fmt::format("*{}\r", values_.size())));
}

TEST_F(BusyMoveTest, ASilentTargetSoonLetsAnotherMovePassASmallAttempt) {
  group(2).down = true;
  Plan(3, {"b"});
  loop_.RunFor(11s);
  EXPECT_EQ(owners_[shard::SlotOf("b")].gid, 3);
}

}  // namespace
}  // namespace kdb::server
