#include "pkg/kv/moves/move_pad.h"

#include <gtest/gtest.h>

namespace kdb::kv {
namespace {

TEST(MovePadTest, TheNextMarginCoversWhatSlewingCanAddDuringSuchAnAttempt) {
  MovePad pad(1'000'000, 1'000'000, std::chrono::milliseconds(10));
  wire::Import begin{.log_time_ms = 1'000'000, .clock = wire::SourceClock()};
  pad.AddToBegin(begin);
  wire::Import seal{.log_time_ms = 1'100'000};
  ASSERT_TRUE(pad.AddToSeal({}, seal));
  EXPECT_EQ(pad.NextMargin().count(), 10);
  for (int i = 0; i < 4; ++i) pad.PauseAfterSeal(1'100'000, 1'100'100);
  ASSERT_TRUE(pad.outgrown());
  EXPECT_EQ(pad.NextMargin().count(), 200);
}

// The target lags by 100 ms, so times that are over 90 s away have no pad.
TEST(MovePadTest, ALongAttemptWaitsForTimesThatWereDistant) {
  for (const auto& [took_ms, due_ms] : {std::pair(1000, 1'000'911), {91'000, 1'091'000}}) {
    MovePad pad(1'000'000, 999'900, std::chrono::milliseconds(10));
    wire::Import begin{.log_time_ms = 1'000'000, .clock = wire::SourceClock()};
    pad.AddToBegin(begin);
    wire::Import seal{.log_time_ms = 1'000'000 + took_ms};
    ASSERT_TRUE(pad.AddToSeal({}, seal));
    EXPECT_EQ(seal.log_time_ms, due_ms);
    EXPECT_EQ(pad.PauseAfterSeal(due_ms + 100, due_ms), std::chrono::milliseconds(1));
    EXPECT_EQ(pad.PauseAfterSeal(due_ms + 101, due_ms + 1), std::nullopt);
  }
}

}  // namespace
}  // namespace kdb::kv
