#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "pkg/proxy/commands/local_fixture_test.h"
#include "pkg/proxy/hot_keys/key_probe.h"

namespace kdb::proxy {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;

class HotKeysTest : public LocalCommandTest {
 protected:
  HotKeysTest() { LogIn("+@all ~*"); }

  void LogIn(std::string_view rules) {
    auto account = std::make_shared<Account>();
    account->user = acl::User::Parse(rules).value();
    client_.login.account = account;
  }
  std::string Ask(std::string_view line) { return Run(acl::SplitRules(line)); }
  // Each command takes 10 us, and 100 bytes with its reply.
  void Send(const std::string& line, int times = 1, uint8_t database = 0) {
    const std::vector<std::string_view> args = acl::SplitRules(line);
    for (int i = 0; i < times; ++i) {
      probe_.OnCommand({*redis::FindCommand(args[0]), args, database, transaction_, 60, 1},
                       info_.key_rates, info_.key_profile);
      probe_.OnReply(1, 40, clock_.now - std::chrono::microseconds(10), clock_.now,
                     info_.key_profile);
    }
  }
  metapb::ReportProxyRequest ReportAt(int second) {
    metapb::ReportProxyRequest report;
    info_.key_rates.FillReport(std::chrono::seconds(second), report);
    return report;
  }

  Transaction transaction_;
  KeyProbe probe_{1};
};

TEST_F(HotKeysTest, ReportsAHotKeyAmongManyColdOnesUntilItCools) {
  for (int i = 0; i < 5000; ++i) {
    Send("get cold" + std::to_string(i));
    Send("incr hot");
  }
  const metapb::ReportProxyRequest report = ReportAt(5);
  ASSERT_EQ(report.hot_keys_size(), 1);
  EXPECT_EQ(report.hot_keys(0).key(), "hot");
  EXPECT_NEAR(report.hot_keys(0).commands_per_second(), 1000, 200);
  EXPECT_EQ(ReportAt(10).hot_keys_size(), 0);
}

TEST_F(HotKeysTest, CountsScriptsAndTransactionsByDatabaseAndNoChannels) {
  Send("spublish channel message", 30);
  Send("eval x 1 a", 20);
  transaction_.Run(*redis::FindCommand("multi"));
  const resp::Args queued = {"get", "a"};
  transaction_.Queue(*redis::FindCommand("get"), queued, 2);
  Send("exec", 10);
  EXPECT_EQ(ReportAt(1).ShortDebugString(),
            "counts_hot_keys: true hot_keys { key: \"a\" slot: 968 commands_per_second: 20 } "
            "hot_keys { database: 2 key: \"a\" slot: 128 commands_per_second: 10 }");
}

TEST_F(HotKeysTest, FindsAKeyAtTheEndOfWideCommands) {
  for (int i = 0; i < 200; ++i) {
    std::string line = "mget";
    for (int k = 0; k < 40; ++k) line += " " + std::to_string(i * 40 + k);
    Send(line + " last");
  }
  const metapb::ReportProxyRequest report = ReportAt(1);
  ASSERT_EQ(report.hot_keys_size(), 1);
  EXPECT_NEAR(report.hot_keys(0).commands_per_second(), 200, 60);
}

TEST_F(HotKeysTest, AProfileSharesCostsAmongKeysAndEndsOnTime) {
  Send("get before");
  EXPECT_EQ(Ask("hotkeys get"), "$-1\r\n");
  EXPECT_EQ(Ask("hotkeys start metrics 2 cpu net count 1 duration 5"), "+OK\r\n");
  EXPECT_THAT(Ask("hotkeys start metrics 1 cpu"), HasSubstr("already in progress"));
  EXPECT_THAT(Ask("hotkeys reset"), HasSubstr("stop tracking first"));
  Send("mget a b");
  Send("get a");
  clock_.now += std::chrono::seconds(9);
  Send("get after", 5);
  EXPECT_THAT(Ask("hotkeys get"),
              EndsWith("a\r\n:15\r\n$12\r\nby-net-bytes\r\n*2\r\n$1\r\na\r\n:150\r\n"));
  EXPECT_THAT(Ask("hotkeys get"), HasSubstr("collection-duration-ms\r\n:5000\r\n"));
  EXPECT_EQ(Ask("hotkeys stop"), "$-1\r\n");
  EXPECT_EQ(Ask("hotkeys reset"), "+OK\r\n");
  EXPECT_EQ(Ask("hotkeys get"), "$-1\r\n");
}

TEST_F(HotKeysTest, ASampleIsScaledUpAndKeepsToItsSlots) {
  const char* start = "hotkeys start metrics 1 net sample 10 slots 1 15495";
  EXPECT_THAT(Ask(start), HasSubstr("non-cluster mode"));
  info_.cluster_mode = true;
  EXPECT_EQ(Ask(start), "+OK\r\n");
  Send("mget a b", 10'000);
  const KeyProfile::Result result = info_.key_profile.Get(clock_.now).value();
  EXPECT_NEAR(result.all.bytes, 1e6, 1e5);
  ASSERT_EQ(result.bytes.Sorted().size(), 1U);
  EXPECT_EQ(result.bytes.Sorted()[0].count, result.all.bytes / 2);
}

TEST_F(HotKeysTest, ShowsOnlyNamesThatTheUserMayRead) {
  const std::string kept(SampledKey::kMaxBytes, 'x');
  Ask("hotkeys start metrics 1 net");
  Send("get app:1");
  Send("get app:2", 1, 2);
  Send("get written");
  Send("get " + kept + "secret");
  LogIn("+@all db=0 ~app:* %W~written ~*x");
  EXPECT_THAT(Ask("hotkeys get"), EndsWith("by-net-bytes\r\n*2\r\n$5\r\napp:1\r\n:100\r\n"));
  LogIn("+@all ~x*");
  EXPECT_THAT(Ask("hotkeys get"), EndsWith("*2\r\n$131\r\n" + kept + "...\r\n:100\r\n"));
  LogIn("+hotkeys ~*");
  EXPECT_THAT(Ask("hotkeys get"), EndsWith("by-net-bytes\r\n*0\r\n"));
}

}  // namespace
}  // namespace kdb::proxy
