#include "pkg/raftnode/delay_meter.h"

#include <gtest/gtest.h>

namespace kdb::raftnode {
namespace {

using raft::Delay;
using namespace std::chrono_literals;

TEST(DelayMeterTest, ReportsTheLongestWaitOfTheWindow) {
  DelayMeter meter(1s);
  EXPECT_EQ(meter.Tick(1000ms, {.unfinished_sync = 300ms}), (Delay{300, Delay::kSync}));
  EXPECT_EQ(meter.Tick(1500ms, {.read = 200ms}), (Delay{300, Delay::kSync}));
  EXPECT_EQ(meter.Tick(2100ms, {.tick = 20ms}), (Delay{200, Delay::kRead}));
  EXPECT_EQ(meter.Tick(2600ms, {.tick = -1ms}), (Delay{20, Delay::kCpu}));
}

TEST(DelayMeterTest, APauseIsNotBlamedOnTheDisk) {
  EXPECT_EQ(DelayMeter(1s).Tick(1s, {.finished_sync = 400ms, .tick = 360ms}),
            (Delay{360, Delay::kCpu}));
}

TEST(DelayMeterTest, ThreeSlowSyncsInARowFillTheGapsForAWhile) {
  DelayMeter meter(1s);
  meter.Tick(3s, {.finished_sync = 300ms});
  meter.Tick(6s, {.finished_sync = 200ms});
  EXPECT_EQ(meter.Tick(8s, {}).ms, 0u);
  meter.Tick(9s, {.finished_sync = 400ms});
  EXPECT_EQ(meter.Tick(13s, {}).ms, 200u);
  EXPECT_EQ(meter.Tick(20s, {}).ms, 50u);
  EXPECT_EQ(meter.Tick(26s, {.finished_sync = 2ms}).ms, 2u);
}

TEST(DelayMeterTest, ALongSyncCountsWhileTheNextIsLateToo) {
  DelayMeter meter(1s);
  meter.Tick(6s, {.finished_sync = 6s});
  EXPECT_EQ(meter.Tick(8s, {.unfinished_sync = 2s}).ms, 6000u);
}

}  // namespace
}  // namespace kdb::raftnode
