// What clients see of expiry when clocks of a shard group are wrong: through a proxy, with three
// members.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <charconv>

#include "pkg/base/check.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/replica_calls_test.h"

namespace kdb::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

constexpr int64_t kHourMs = 3'600'000;
// SettledClock::kSettleTime, and the leader has looked at the clocks since.
constexpr seconds kSettled{7};

class LogTimeTest : public ::testing::Test {
 protected:
  LogTimeTest() {
    KDB_CHECK(cluster_.Boot());
    cluster_.proxies().front()->Start();
  }
  ~LogTimeTest() override { EXPECT_THAT(world_.problems, IsEmpty()); }

  static Scenario ThreeServers() {
    Scenario scenario;
    scenario.metas = 1;
    return scenario;
  }

  void Submit(const std::vector<std::string>& args, std::function<void(std::string)> done) {
    SimProxy& proxy = *cluster_.proxies().front();
    const std::vector<std::string_view> views(args.begin(), args.end());
    const redis::Command* command = nullptr;
    KDB_CHECK(redis::Resolve(views, &command).ok());
    proxy.router().Submit(*command, views, resp::Version::kResp2, client_, std::move(done));
  }
  std::string Ask(const std::vector<std::string>& args) {
    return Await<std::string>(world_.loop, [&](auto done) { Submit(args, done); });
  }
  int64_t Number(const std::vector<std::string>& args) {
    const std::string reply = Ask(args);
    int64_t number = INT64_MIN;
    std::from_chars(reply.data() + 1, reply.data() + reply.size(), number);
    return number;
  }
  // A new key that is to expire then, by the true time.
  void SetUntil(const std::string& key, int64_t at_s) {
    EXPECT_EQ(Ask({"set", key, "v", "exat", std::to_string(at_s)}), "+OK\r\n");
    EXPECT_EQ(Ask({"get", key}), "$1\r\nv\r\n");
    EXPECT_EQ(Number({"expiretime", key}), at_s);
  }

  int64_t NowS() const {
    return kEpochMs / 1000 + std::chrono::duration_cast<seconds>(world_.loop.Now()).count();
  }
  SimServer& Server(size_t i) { return *cluster_.shard().servers()[i]; }
  // Two of the three.
  void JumpClocks(int64_t ms) {
    for (size_t i : {0, 1}) Server(i).machine().clock.JumpWall(ms);
  }
  server::KvReplica& Leader() { return cluster_.shard().leader()->kv()->replica(); }
  // They are an hour ahead for long enough to take log time along, and right again since.
  void PutLogTimeAhead() {
    JumpClocks(kHourMs);
    world_.loop.RunFor(kSettled);
    EXPECT_EQ(Ask({"set", "any", "v"}), "+OK\r\n");
    JumpClocks(-kHourMs);
    world_.loop.RunFor(kSettled);
    EXPECT_GT(Leader().ShardStats().log_time_ms, (NowS() + 3590) * 1000);
  }

  World world_{ThreeServers(), false};
  Cluster cluster_{world_};
  routing::ClientHandle client_;
};

TEST_F(LogTimeTest, AMomentOfWrongClocksIsNotNoticed) {
  EXPECT_EQ(Ask({"set", "lock", "v", "ex", "60"}), "+OK\r\n");
  JumpClocks(kHourMs);
  world_.loop.RunFor(seconds(1));
  EXPECT_EQ(Number({"ttl", "lock"}), 59);
  SetUntil("k", NowS() + 1800);
  world_.loop.RunFor(seconds(1));
  JumpClocks(-kHourMs);
  EXPECT_EQ(Number({"ttl", "lock"}), 58);
  SetUntil("k", NowS() + 1800);
  world_.loop.RunFor(kSettled);
  EXPECT_EQ(Number({"ttl", "lock"}), 51);
  EXPECT_THAT(Leader().Trouble(), IsEmpty());
}

TEST_F(LogTimeTest, AJumpThatLastsIsFollowed) {
  EXPECT_EQ(Ask({"set", "k", "v", "ex", "1800"}), "+OK\r\n");
  JumpClocks(kHourMs);
  world_.loop.RunFor(kSettled);
  // Its proxy counts its deadline from the log time of before.
  EXPECT_THAT(Ask({"get", "k"}), StartsWith("-TIMEOUT"));
  EXPECT_EQ(Ask({"get", "k"}), "$-1\r\n");
  SetUntil("k", NowS() + 3600 + 60);
  EXPECT_NEAR(static_cast<double>(Number({"ttl", "k"})), 60, 1);
}

TEST_F(LogTimeTest, WallTimesHoldWhileLogTimeIsAhead) {
  PutLogTimeAhead();
  EXPECT_THAT(Leader().Trouble(), HasSubstr("replicated clock is 35"));
  const int64_t at = NowS() + 100;
  SetUntil("k", at);
  EXPECT_EQ(Ask({"set", "relative", "v", "ex", "100"}), "+OK\r\n");
  EXPECT_NEAR(static_cast<double>(Number({"expiretime", "relative"})), static_cast<double>(at), 1);
  EXPECT_EQ(Ask({"set", "next year", "v", "exat", std::to_string(at + 31'536'000)}), "+OK\r\n");
  EXPECT_EQ(Number({"expiretime", "next year"}), at + 31'536'000);
  world_.loop.RunFor(seconds(at - 1 - NowS()));
  EXPECT_EQ(Ask({"get", "k"}), "$1\r\nv\r\n");
  EXPECT_EQ(Number({"expiretime", "k"}), at);
  world_.loop.RunFor(seconds(2));
  EXPECT_EQ(Ask({"get", "k"}), "$-1\r\n");
}

// The reads ride the log behind the writes.
TEST_F(LogTimeTest, WallTimesHoldInAPipeline) {
  PutLogTimeAhead();
  const std::string at = std::to_string(NowS() + 100);
  std::vector<std::string> replies;
  auto add = [&](std::string reply) { replies.push_back(std::move(reply)); };
  Submit({"set", "k", "v"}, add);
  Submit({"expireat", "k", at}, add);
  Submit({"expiretime", "k"}, add);
  Submit({"persist", "k"}, add);
  Submit({"expiretime", "k"}, add);
  EXPECT_TRUE(world_.loop.RunUntil([&] { return replies.size() == 5; }, seconds(5)));
  EXPECT_THAT(replies,
              ::testing::ElementsAre("+OK\r\n", ":1\r\n", ":" + at + "\r\n", ":1\r\n", ":-1\r\n"));
}

// Log time loses the time without a leader: what was set before expires that much later.
TEST_F(LogTimeTest, AFailOverDelaysThemByTheTimeWithoutALeader) {
  PutLogTimeAhead();
  const int64_t at = NowS() + 1800;
  SetUntil("k", at);
  world_.loop.RunFor(seconds(60));  // idle: log time goes on
  cluster_.shard().leader()->Stop(End::kKill);
  EXPECT_EQ(Ask({"get", "k"}), "$1\r\nv\r\n");
  const int64_t after = Number({"expiretime", "k"});
  EXPECT_GE(after, at);
  EXPECT_LE(after, at + 4);
  SetUntil("new", at);
  world_.loop.RunFor(seconds(1));
  EXPECT_THAT(Leader().Trouble(), HasSubstr("replicated clock is 35"));
}

// With sound clocks it is exact.
TEST_F(LogTimeTest, WallTimesSurviveAFailOver) {
  const int64_t at = NowS() + 1800;
  EXPECT_EQ(Ask({"set", "k", "v", "pxat", fmt::format("{}123", at)}), "+OK\r\n");
  cluster_.shard().leader()->Stop(End::kKill);
  EXPECT_EQ(Number({"pexpiretime", "k"}), at * 1000 + 123);
}

// The parameter is the error of member 0's clock.
class OneWrongClockTest : public LogTimeTest, public ::testing::WithParamInterface<int64_t> {
 protected:
  OneWrongClockTest() {
    Server(0).machine().clock.JumpWall(GetParam());
    world_.loop.RunFor(kSettled);
    EXPECT_EQ(Ask({"set", "any", "v"}), "+OK\r\n");
    world_.loop.RunFor(seconds(25));
  }

  // Member 2 is down until the lock is taken. The wrong clock is then one of two.
  void ExpectALockToLast() {
    world_.loop.RunFor(seconds(3));
    Ask({"get", "any"});  // the proxy learns the log time
    EXPECT_EQ(Ask({"set", "lock", "v", "nx", "px", "20000"}), "+OK\r\n");
    Server(2).Start();
    world_.loop.RunFor(milliseconds(19'900));
    EXPECT_EQ(Number({"exists", "lock"}), 1);
    world_.loop.RunFor(milliseconds(200));
    EXPECT_EQ(Number({"exists", "lock"}), 0);
    EXPECT_THAT(Leader().Trouble(), IsEmpty());
  }
  void RestartTwoAfter(End how, seconds outage) {
    for (size_t i : {0, 1, 2}) Server(i).Stop(how);
    world_.loop.RunFor(outage);
    for (size_t i : {0, 1}) Server(i).Start();
  }
};

INSTANTIATE_TEST_SUITE_P(Errors, OneWrongClockTest,
                         ::testing::Values(-1000, 1000, -8760 * kHourMs, 8760 * kHourMs));

TEST_P(OneWrongClockTest, ALockLastsAfterAFailOver) {
  Server(2).Stop(End::kKill);
  if (SimServer* leader = cluster_.shard().leader()) leader->Stop(End::kKill);
  for (size_t i : {0, 1}) Server(i).Start();
  ExpectALockToLast();
}

TEST_P(OneWrongClockTest, ALockLastsAfterAllWereKilled) {
  RestartTwoAfter(End::kKill, seconds(30));
  ExpectALockToLast();
}

TEST_P(OneWrongClockTest, ALockLastsAfterAllHaveRebooted) {
  RestartTwoAfter(End::kPowerOff, seconds(30));
  ExpectALockToLast();
}

}  // namespace
}  // namespace kdb::sim
