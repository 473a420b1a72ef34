#include "pkg/ctl/moves/progress_bar.h"

#include <gmock/gmock.h>

#include "pkg/ctl/moves/move_test_util.h"

namespace kdb::ctl {
namespace {

using std::chrono::seconds;
using ::testing::EndsWith;

TEST(ProgressBar, RedrawsOneLineOnATerminal) {
  FakeTerminal terminal;
  terminal.columns = 80;
  {
    ProgressBar bar(terminal, 400);
    terminal.now += seconds(30);
    bar.Show({.slots_left = 300, .bytes_per_second = 5'000'000});
    EXPECT_EQ(terminal.err,
              "\r[#####---------------] 100/400 slots, 5.0 MB/s, 1 min 30 s left\x1b[K");
    terminal.now += seconds(40);
    bar.Show({.slots_left = 300});
    EXPECT_THAT(terminal.err, EndsWith(", 50 s left\x1b[K"));
    bar.Show({.state = Progress::State::kDone});
  }
  EXPECT_THAT(terminal.err,
              EndsWith("\r[####################] 400/400 slots in 1 min 10 s\x1b[K\n"));
}

TEST(ProgressBar, NeverWraps) {
  FakeTerminal terminal;
  terminal.columns = 24;
  ProgressBar bar(terminal, 4);
  bar.Show({.slots_left = 4, .waits_for = "a leader in group 2"});
  EXPECT_EQ(terminal.err, "\r0/4 slots, waiting for \x1b[K");
}

TEST(ProgressBar, EstimatesByKeysBeforeASlotHasMoved) {
  FakeTerminal terminal;
  ProgressBar bar(terminal, 1);
  terminal.now += seconds(2);
  bar.Show({.slots_left = 1, .keys_left = 1000, .keys_sent = 100});
  EXPECT_EQ(terminal.err, "0/1 slots, 0.0 MB/s, 18 s left\n");
}

TEST(ProgressBar, PrintsFewPlainLinesToAFile) {
  FakeTerminal terminal;
  {
    ProgressBar bar(terminal, 4);
    for (int i = 0; i <= 10; ++i, terminal.now += seconds(1)) {
      bar.Show({.slots_left = 4, .waits_for = "room"});
    }
    bar.Show({.slots_left = 2});
    bar.Show({.slots_left = 1});
    bar.Show({.state = Progress::State::kDone});
  }
  EXPECT_EQ(terminal.err,
            "0/4 slots, waiting for room\n0/4 slots, waiting for room\n"
            "2/4 slots, 0.0 MB/s, 11 s left\n4/4 slots in 11 s\n");
}

TEST(ProgressBar, IsSilentWhenThereWasNothingToWaitFor) {
  FakeTerminal terminal;
  ProgressBar(terminal, 0).Show({.state = Progress::State::kDone});
  EXPECT_EQ(terminal.err, "");
}

}  // namespace
}  // namespace kdb::ctl
