// MONITOR, SLOWLOG, LATENCY and CLIENT PAUSE.
#include <gmock/gmock.h>

#include "pkg/proxy/proxy_fixture_test.h"

namespace kdb::proxy {
namespace {

class DiagnosticsTest : public ProxyServerTest {
 protected:
  // Returns the arguments in a monitor's next line.
  static std::string NextShown(Client& monitor) {
    const std::string line = monitor.ReadLine();
    return line.substr(line.find("] ") + 2);
  }
  // Returns the lines of the reply, each followed by a space.
  static std::string Lines(Client& client, const std::string& command) {
    client.Send(command + "\r\nPING\r\n");
    std::string lines;
    for (std::string line; (line = client.ReadLine()) != "+PONG";) lines += line + " ";
    return lines;
  }
};

TEST_F(DiagnosticsTest, AMonitorSeesCommandsButNoSecrets) {
  Start();
  Client monitor(server_->port()), client(server_->port());
  Expect(monitor, "MONITOR", "+OK\r\n");
  client.Send(
      "AUTH default pw\r\nHELLO 2 AUTH default pw\r\nCONFIG SET requirepass pw\r\nAUHT pw\r\n"
      "MULTI\r\nSET k \"a\\r\\n\\\"\\xff\"\r\nEXEC\r\n");
  for (const char* shown : {R"x("AUTH" "(redacted)" "(redacted)")x",
                            R"x("HELLO" "(redacted)" "(redacted)" "(redacted)" "(redacted)")x",
                            R"("MULTI")", R"("SET" "k" "a\r\n\"\xff")", R"("EXEC")"}) {
    EXPECT_EQ(NextShown(monitor), shown);
  }
  Expect(monitor, "RESET\r\nMULTI\r\nMONITOR\r\nEXEC",
         "+RESET\r\n+OK\r\n+QUEUED\r\n*1\r\n"
         "-ERR MONITOR isn't allowed for DENY BLOCKING client\r\n");
}

TEST(MonitorLine, IsBounded) {
  const std::string value(kMaxMonitoredBytes, 'v');
  const std::vector<std::string_view> args{"mset", "k", value, "l", "w"};
  EXPECT_EQ(MonitorLine(1'002, 3, "a:1", *redis::FindCommand("mset"), args),
            "+1.002000 [3 a:1] \"mset\" \"k\" \"" + value.substr(5) +
                "... (5 more bytes)\" \"... (2 more arguments)\"\r\n");
}

TEST_F(DiagnosticsTest, TheSlowLogKeepsTheNewestCommandsWithoutSecrets) {
  Start();
  Client client(server_->port());
  Expect(client, "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2", "+OK\r\n");
  Expect(client, "CLIENT SETNAME me\r\nSET k v", "+OK\r\n+OK\r\n");
  Expect(client, "AUTH default pw", "+OK\r\n");
  const std::string log = Lines(client, "SLOWLOG GET");
  EXPECT_THAT(log, ::testing::ContainsRegex(
                       "^.2 .6 :3 .* AUTH .10 .redacted. .10 .redacted. .* me .6 :2 .* SET .1 k .1 "
                       "v .* 127.0.0.1:.* me $"));
  Expect(client, "CONFIG SET slowlog-log-slower-than -1\r\nSLOWLOG RESET\r\nGET x\r\nSLOWLOG LEN",
         "+OK\r\n+OK\r\n$-1\r\n:0\r\n");
}

TEST(SlowLog, CutsLongCommandsShort) {
  const std::string value(130, 'v');
  std::vector<std::string_view> args(40, "x");
  args[1] = value;
  std::string packed;
  PackRequest(*redis::FindCommand("del"), args, packed);
  const std::vector<std::string> shown = UnpackRequest(packed);
  ASSERT_EQ(shown.size(), 32u);
  EXPECT_EQ(shown[1], value.substr(2) + "... (2 more bytes)");
  EXPECT_EQ(shown[31], "... (9 more arguments)");
}

TEST(SlowLog, KeepsTheHighestSpikeOfEachSecond) {
  SlowLog log;
  log.AddSpike("command", {0, 900});
  for (int64_t second = 1; second <= int64_t{kMaxLatencySpikes}; ++second) {
    for (const int64_t millis : {5, 7, 6}) log.AddSpike("command", {second, millis});
  }
  const SlowLog::Event event = log.events().at("command");
  EXPECT_EQ(event.spikes.size(), kMaxLatencySpikes);
  EXPECT_EQ(event.spikes.front().millis, 7);
  EXPECT_EQ(event.max_millis, 900);
}

TEST_F(DiagnosticsTest, ASlowCommandIsALatencySpike) {
  options_.deadline = std::chrono::milliseconds(10);
  Start();
  Client client(server_->port());
  // Commands time out until the proxy has its first catalog.
  std::string reply = "-TIMEOUT";
  for (int tries = 0; tries < 10'000 && reply.starts_with("-TIMEOUT"); ++tries) {
    client.Send("CONFIG SET latency-monitor-threshold 5\r\n");
    reply = client.ReadLine();
  }
  ASSERT_EQ(reply, "+OK");
  // The shard never answers this write, and its deadline passes.
  client.Send("SET stall 1\r\n");
  EXPECT_EQ(client.ReadLine().front(), '-');
  EXPECT_THAT(Lines(client, "LATENCY LATEST"), ::testing::HasSubstr("*4 $7 command :"));
  EXPECT_THAT(Lines(client, "LATENCY HISTORY command"), ::testing::HasSubstr(" *2 :"));
  Expect(client, "LATENCY RESET nosuch\r\nLATENCY RESET command", ":0\r\n:1\r\n");
}

TEST_F(DiagnosticsTest, APauseOfWritesLetsReadsPass) {
  Start();
  Client admin(server_->port()), writer(server_->port()), queuer(server_->port());
  Expect(admin, "CLIENT PAUSE 3600000 WRITE", "+OK\r\n");
  Expect(writer, "PING\r\nSET a 1\r\nGET a", "+PONG\r\n");
  Expect(queuer, "MULTI\r\nSET b 1\r\nEXEC", "+OK\r\n+QUEUED\r\n");
  Expect(admin, "GET a\r\nGET b", "$-1\r\n$-1\r\n");
  EXPECT_THAT(Lines(admin, "INFO clients"), ::testing::HasSubstr(" blocked_clients:2 "));
  EXPECT_THAT(Lines(admin, "CLIENT LIST"), ::testing::HasSubstr(" flags=b "));
  Expect(admin, "CLIENT UNPAUSE", "+OK\r\n");
  EXPECT_EQ(writer.Read(12), "+OK\r\n$1\r\n1\r\n");
  EXPECT_EQ(queuer.Read(9), "*1\r\n+OK\r\n");
  EXPECT_THAT(Lines(admin, "INFO clients"), ::testing::HasSubstr(" blocked_clients:0 "));
}

TEST_F(DiagnosticsTest, APauseEndsOnItsOwn) {
  Start();
  Client client(server_->port());
  Expect(client, "CLIENT PAUSE 3600000\r\nPING", "+OK\r\n");
  clock_.Jump(std::chrono::hours(1));
  EXPECT_EQ(client.ReadLine(), "+PONG");
}

}  // namespace
}  // namespace kdb::proxy
