#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>

#include "pkg/proxy/commands/local_fixture_test.h"
#include "pkg/routing/router_errors.h"

namespace kdb::proxy {
namespace {

class LocalHoldTest : public LocalCommandTest {
 protected:
  static std::string Held(int64_t start_ms, int64_t left_ms) {
    return fmt::format("*2\r\n:{}\r\n:{}\r\n", start_ms, left_ms);
  }
  std::string Set(std::string_view value) { return Run({"config", "set", "expiry-hold", value}); }
  std::string Told() { return fmt::format("{}", fmt::join(std::exchange(told_, {}), " ")); }

  const std::string none_ = Held(0, 0);
};

TEST_F(LocalHoldTest, AllGroupsGetTheLatestStart) {
  step_replies_ = {{none_, none_}, {Held(7, 9000), Held(5, 9000)}, {Held(7, 8999), Held(7, 8997)}};
  EXPECT_EQ(Set("9"), "+OK\r\n");
  EXPECT_EQ(Told(), "kdb.hold kdb.sethold for 9 kdb.sethold from 7");
  step_replies_ = {{Held(7, 1), Held(7, 1)}, {Held(7, 9000), Held(7, 9000)}};
  EXPECT_EQ(Set("9"), "+OK\r\n");
  EXPECT_EQ(Told(), "kdb.hold kdb.sethold for 9");
  step_replies_ = {{none_, none_}};
  EXPECT_EQ(Set("0"), "+OK\r\n");
  EXPECT_EQ(Told(), "kdb.sethold for 0");
}

TEST_F(LocalHoldTest, NoneBeginsWhileAGroupIsDown) {
  step_replies_ = {{"-TIMEOUT no leader\r\n"}};
  EXPECT_EQ(Set("9"), "-TIMEOUT no leader\r\n");
  EXPECT_EQ(Told(), "kdb.hold");
}

TEST_F(LocalHoldTest, APartlyFailedChangeSaysSo) {
  const std::vector<std::string> uneven = {Held(7, 9000), Held(5, 9000)};
  const decltype(step_replies_) failures[] = {
      {{none_}, {"-" + routing::PartlyText("TIMEOUT no leader") + "\r\n"}},
      {{none_}, uneven, {"-TIMEOUT no leader\r\n"}},
      {{none_}, uneven, {Held(7, 1), none_}}};
  for (const auto& steps : failures) {
    step_replies_ = steps;
    EXPECT_THAT(Set("9"), ::testing::StartsWith("-UNKNOWN expiry-hold may have changed in only"));
  }
}

TEST_F(LocalHoldTest, APromptRetryCompletesAHold) {
  clock_.wall_ms = 60'007;
  const std::string late = Held(60'007, 9000);
  step_replies_ = {{Held(7, 1), none_}, {Held(7, 9000), late}, {late, late}};
  EXPECT_EQ(Set("9"), "+OK\r\n");
  // Starts that are close are aligned at any time.
  clock_.wall_ms = 3'600'000;
  const std::vector<std::string> close = {Held(7, 9000), Held(5, 9000)};
  step_replies_ = {close, close, {Held(7, 9000), Held(7, 9000)}};
  EXPECT_EQ(Set("9"), "+OK\r\n");
}

TEST_F(LocalHoldTest, AHoldWithAGapIsNotRenewed) {
  const auto refused = ::testing::StartsWith("-ERR the expiry pause was interrupted");
  clock_.wall_ms = 60'008;
  const std::string early = Held(7, 9000), late = Held(60'008, 9000);
  step_replies_ = {{early, none_}, {none_, early}, {late, early}};
  for (int i = 0; i < 3; ++i) EXPECT_THAT(Set("9"), refused);
  EXPECT_EQ(Told(), "kdb.hold kdb.hold kdb.hold");
  // The hold ends between the two steps, in one group or in both.
  for (const std::string& other : {early, Held(9, 9000)}) {
    step_replies_ = {{Held(7, 1), Held(7, 1)}, {Held(9, 9000), other}};
    EXPECT_THAT(Set("9"), refused);
    EXPECT_EQ(Told(), "kdb.hold kdb.sethold for 9");
  }
}

TEST_F(LocalHoldTest, BadValuesReachNoGroup) {
  for (const char* value : {"-1", "604801", "99999999999999999999", "1.5", "1h", ""}) {
    EXPECT_THAT(Set(value), ::testing::StartsWith("-ERR CONFIG SET failed")) << value;
  }
  EXPECT_THAT(Set("604801"), ::testing::HasSubstr("between 0 and 604800"));
  EXPECT_THAT(Run({"config", "set", "maxclients", "5", "expiry-hold", "9"}),
              ::testing::HasSubstr("set it on its own"));
  EXPECT_EQ(info_.max_clients.load(), 10000u);
  EXPECT_EQ(Told(), "");
}

TEST_F(LocalHoldTest, ConfigGetAndInfoShowTheFirstEnd) {
  auto info = [this] { return Run({"info", "stats"}); };
  auto get = [this] { return Run({"config", "get", "expiry-hold"}); };
  hold_replies_ = {Held(7, 9000), Held(7, 4001)};
  EXPECT_EQ(get(), "*2\r\n$11\r\nexpiry-hold\r\n$1\r\n5\r\n");
  EXPECT_THAT(info(), ::testing::HasSubstr("expiry_hold_seconds:5\r\nexpiry_hold_uneven:0\r\n"));
  hold_replies_ = {Held(7, 9000), none_};
  EXPECT_THAT(info(), ::testing::HasSubstr("expiry_hold_seconds:0\r\nexpiry_hold_uneven:1\r\n"));
  hold_replies_ = {"-TIMEOUT no answer\r\n"};
  EXPECT_EQ(get(), "-TIMEOUT no answer\r\n");
  EXPECT_THAT(info(), ::testing::Not(::testing::HasSubstr("expiry_hold")));
}

}  // namespace
}  // namespace kdb::proxy
