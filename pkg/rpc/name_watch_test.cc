#include "pkg/rpc/name_watch.h"

#include <gtest/gtest.h>

namespace kdb::rpc {
namespace {

class NameWatchTest : public ::testing::Test {
 protected:
  NameWatch Watch(const std::string& address) {
    return {address,
            now_,
            {.refresh = [this](const std::string&) { ++look_ups_; },
             .moves = [this](const std::string&) { return moves_; }}};
  }
  // Uses the channel once a second.
  int LookUpsIn(NameWatch& watch, int seconds) {
    look_ups_ = 0;
    for (int i = 0; i < seconds; ++i) EXPECT_FALSE(watch.HasMoved(now_ += std::chrono::seconds(1)));
    return look_ups_;
  }

  NameWatch::Time now_;
  int look_ups_ = 0;
  uint64_t moves_ = 3;
};

TEST_F(NameWatchTest, OnlyMovesSinceItsStartCount) {
  NameWatch watch = Watch("kv-0:1");
  EXPECT_FALSE(watch.HasMoved(now_));
  ++moves_;
  EXPECT_TRUE(watch.HasMoved(now_));
}

TEST_F(NameWatchTest, LookUpsBecomeRareUntilADoubt) {
  NameWatch watch = Watch("kv-0:1");
  EXPECT_EQ(LookUpsIn(watch, 6), 3);
  LookUpsIn(watch, 1000);
  EXPECT_EQ(LookUpsIn(watch, 600), 2);
  watch.Doubt(now_);
  EXPECT_EQ(LookUpsIn(watch, 6), 3);
}

TEST_F(NameWatchTest, AnIpAddressIsNotLookedUp) {
  for (const char* address : {"10.0.0.1:1", "[fd00::1]:1"}) {
    NameWatch watch = Watch(address);
    EXPECT_EQ(LookUpsIn(watch, 10), 0);
  }
}

}  // namespace
}  // namespace kdb::rpc
