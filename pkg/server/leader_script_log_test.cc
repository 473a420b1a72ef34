#include "pkg/server/leader_script_log.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>
#include <string>

#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::server {
namespace {

class LeaderScriptLogTest : public ::testing::Test {
 protected:
  LeaderScriptLogTest() { logger_->set_level(spdlog::level::info); }

  void WriteLines(size_t count, uint64_t dropped = 0) {
    log_.Write({.lines = {count, {3, "again"}}, .dropped = dropped});
  }
  std::string TakeText() {
    std::string text = out_.str();
    out_.str("");
    return text;
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 0};
  std::ostringstream out_;
  obs::Logger logger_ = obs::StreamLogger(out_);
  obs::Registry metrics_;
  bool leads_ = true;
  LeaderScriptLog log_{logger_, clock_, metrics_, [this] { return leads_; }};
};

TEST_F(LeaderScriptLogTest, OnlyALeaderWantsLinesOfItsLevel) {
  EXPECT_FALSE(log_.Wants(1));
  EXPECT_TRUE(log_.Wants(2));
  logger_->set_level(spdlog::level::debug);
  EXPECT_TRUE(log_.Wants(0));
  leads_ = false;
  EXPECT_FALSE(log_.Wants(3));
}

TEST_F(LeaderScriptLogTest, AScriptsTextIsNoFormat) {
  log_.Write({.lines = {{2, "{} %v {0:>9}"}, {3, "{"}}});
  EXPECT_EQ(TakeText(), "info: redis.log: {} %v {0:>9}\nwarning: redis.log: {\n");
}

TEST_F(LeaderScriptLogTest, LinesBeyondTheRateAreDroppedAndCounted) {
  WriteLines(60);
  WriteLines(40);
  EXPECT_EQ(std::ranges::count(TakeText(), '\n'), 100);
  WriteLines(1);
  WriteLines(100, /*dropped=*/6);
  EXPECT_EQ(TakeText(),
            "warning: dropping lines of redis.log: scripts have logged over 100 in 10 s\n");
  EXPECT_EQ(metrics_.AddCounter("kdb_shard_script_log_dropped_total", "").Value(), 107);
  loop_.RunFor(LeaderScriptLog::kPeriod);
  WriteLines(1);
  EXPECT_EQ(TakeText(), "warning: redis.log: again\n");
}

}  // namespace
}  // namespace kdb::server
