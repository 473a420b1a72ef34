#include "pkg/server/moves/move_pacer.h"

#include <gtest/gtest.h>

namespace kdb::server {
namespace {

using namespace std::chrono_literals;

TEST(MovePacerTest, RestsInProportionToTheClientsWritesUpToALimit) {
  MovePacer pacer;
  EXPECT_TRUE(pacer.holds_back());
  EXPECT_EQ(pacer.RestAfter(10ms), 0ms);
  Clock::Duration now{};
  uint64_t writes = 0;
  auto run_at = [&](uint64_t per_second) {
    for (int i = 0; i < 10; ++i) pacer.Observe(now += 125ms, writes += per_second / 8);
  };
  run_at(1000);
  EXPECT_FALSE(pacer.holds_back());
  EXPECT_EQ(pacer.RestAfter(10ms), 0ms);
  run_at(5000);
  EXPECT_TRUE(pacer.holds_back());
  EXPECT_EQ(pacer.RestAfter(10ms), 15ms);
  run_at(1'000'000);
  EXPECT_EQ(pacer.RestAfter(10ms), 30ms);
  run_at(0);
  EXPECT_FALSE(pacer.holds_back());
}

}  // namespace
}  // namespace kdb::server
