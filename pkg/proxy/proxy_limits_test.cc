// What one client, or all together, may ask of a proxy.
#include <gmock/gmock.h>

#include "pkg/proxy/proxy_fixture_test.h"
#include "pkg/wire/limits.h"

namespace kdb::proxy {
namespace {

TEST_F(ProxyServerTest, RepliesThatWaitForAnOlderOneCountAsOutput) {
  options_.max_output_bytes = 1 << 20;
  options_.deadline = std::chrono::hours(1);
  Start();
  Client client(server_->port());
  std::string text(100 << 10, 'e');
  client.Send("SET stall 1\r\n");
  for (int i = 0; i < 11; ++i) {
    client.Send("*2\r\n$4\r\nECHO\r\n$" + std::to_string(text.size()) + "\r\n" + text + "\r\n");
  }
  EXPECT_EQ(client.Read(1), "");  // cut off
}

TEST_F(ProxyServerTest, WhereAllTogetherHaveTooMuchWhoHasMostIsCutOff) {
  options_.io_threads = 1;
  options_.max_output_total_bytes = 2 << 20;
  options_.deadline = std::chrono::hours(1);
  Start();
  Client modest(server_->port()), greedy(server_->port());
  std::string text(100 << 10, 'e');
  std::string echo = "*2\r\n$4\r\nECHO\r\n$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
  modest.Send("SET stall 1\r\n");
  for (int i = 0; i < 9; ++i) modest.Send(echo);
  greedy.Send("SET stall 1\r\n");
  for (int i = 0; i < 30; ++i) greedy.SendWhatItTakes(echo);
  EXPECT_EQ(greedy.Read(1), "");
  Client other(server_->port());
  other.Send("INFO clients\r\n");
  EXPECT_THAT(other.ReadBulk(), ::testing::HasSubstr("connected_clients:2\r\n"));
}

TEST_F(ProxyServerTest, WhoHasMostIsCutOffThoughItStirsNoMore) {
  options_.io_threads = 1;
  options_.max_output_total_bytes = 2 << 20;
  options_.deadline = std::chrono::hours(1);
  Start();
  Client stalled(server_->port()), busy(server_->port());
  std::string text(100 << 10, 'e');
  std::string echo = "*2\r\n$4\r\nECHO\r\n$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
  Expect(stalled, "SET a 1", "+OK\r\n");  // so that the next one goes alone
  stalled.Send("SET stall 1\r\n");
  for (int i = 0; i < 15; ++i) stalled.Send(echo);
  stalled.Send("SET sent 1\r\n");
  shard_.AwaitKey("sent");
  busy.Send("SET stall 1\r\n");
  for (int i = 0; i < 12; ++i) busy.Send(echo);
  EXPECT_EQ(stalled.Read(1), "");
  Client other(server_->port());
  other.Send("INFO clients\r\n");
  EXPECT_THAT(other.ReadBulk(), ::testing::HasSubstr("connected_clients:2\r\n"));
}

TEST_F(ProxyServerTest, RunsNoMoreOfWhatItReadWhenTheRepliesAreTooMuch) {
  options_.max_output_bytes = 1 << 20;
  options_.deadline = std::chrono::hours(1);
  Start();
  Client client(server_->port()), other(server_->port());
  std::string commands = "SET stall 1\r\n";
  for (int i = 0; i < 500; ++i) commands += "COMMAND\r\n";
  client.Send(commands);
  EXPECT_EQ(client.Read(1), "");
  constexpr std::string_view kCalls = "cmdstat_command:calls=";
  std::string stats;
  while (stats.find(kCalls) == std::string::npos) {  // counts come a little later
    other.Send("INFO commandstats\r\n");
    stats = other.ReadBulk();
  }
  EXPECT_LT(std::stoi(stats.substr(stats.find(kCalls) + kCalls.size())), 100);
}

TEST_F(ProxyServerTest, RefusesMoreThanMaxClients) {
  options_.max_clients = 1;
  Start();
  Client first(server_->port());
  Expect(first, "PING", "+PONG\r\n");
  Client second(server_->port());
  EXPECT_EQ(second.Read(100), "-ERR max number of clients reached\r\n");
  Expect(first, "PING", "+PONG\r\n");
}

TEST_F(ProxyServerTest, MaxClientsCannotBeSetAboveTheLimitOfOpenFiles) {
  options_.max_clients = 100;
  options_.room_for_clients = 128;
  Start();
  Client client(server_->port());
  client.Send("CONFIG SET maxclients 129\r\n");
  EXPECT_TRUE(client.ReadLine().ends_with("number of clients, try with 128"));
  Expect(client, "CONFIG GET maxclients", "*2\r\n$10\r\nmaxclients\r\n$3\r\n100\r\n");
  Expect(client, "CONFIG SET maxclients 128", "+OK\r\n");
}

// Clients write a command as a whole before they read.
TEST_F(ProxyServerTest, ACommandOverALimitIsReadToItsEndAndAnswered) {
  options_.max_bulk_bytes = 1 << 20;
  Start();
  Client client(server_->port(), /*receive_buffer=*/4096);
  std::string commands = "*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n$20000000\r\n";
  commands.append(20'000'000, 'v').append("\r\nSET a 1\r\nGET a\r\n");
  for (int i = 0; i < 5; ++i) {
    client.Send(commands);
    EXPECT_EQ(client.ReadLine(),
              "-ERR an argument of 20000000 bytes exceeds the limit of 1048576 bytes (setting "
              "max-bulk); the command was not executed");
    EXPECT_EQ(client.Read(12), "+OK\r\n$1\r\n1\r\n");
  }
  EXPECT_EQ(shard_.Value("big"), "");
}

TEST_F(ProxyServerTest, ACommandOverTheLimitAbortsItsTransaction) {
  options_.max_bulk_bytes = 1 << 20;
  Start();
  Client client(server_->port());
  std::string commands = "MULTI\r\nSET a 1\r\n*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n$2000000\r\n";
  client.Send(commands.append(2'000'000, 'v').append("\r\nEXEC\r\n"));
  EXPECT_EQ(client.ReadLine(), "+OK");
  EXPECT_EQ(client.ReadLine(), "+QUEUED");
  EXPECT_TRUE(client.ReadLine().starts_with("-ERR an argument of 2000000 bytes"));
  EXPECT_EQ(client.ReadLine(), "-EXECABORT Transaction discarded because of previous errors.");
  EXPECT_EQ(shard_.Value("a"), "");
}

// The small requests arrive in one piece, and the large ones in many.
TEST_F(ProxyServerTest, AWatchOverALimitStopsTheNextTransaction) {
  options_.max_bulk_bytes = 100;
  options_.max_request_bytes = 1000;
  Start();
  Client client(server_->port());
  auto send = [&client](const std::string& name, size_t keys, size_t key_bytes) {
    std::string request = fmt::format("*{}\r\n${}\r\n{}\r\n", keys + 1, name.size(), name);
    for (size_t i = 0; i < keys; ++i) {
      request += fmt::format("${}\r\n{}\r\n", key_bytes, std::string(key_bytes, 'k'));
    }
    client.Send(request + "MULTI\r\nSET a 1\r\nEXEC\r\n");
    EXPECT_TRUE(client.ReadLine().ends_with("the command was not executed"));
    EXPECT_EQ(client.Read(14), "+OK\r\n+QUEUED\r\n");
    return client.ReadLine();
  };
  const std::pair<size_t, size_t> sizes[] = {{1, 101}, {20, 90}, {1, 2'000'000}, {20'000, 90}};
  for (const auto& [keys, key_bytes] : sizes) {
    EXPECT_TRUE(send("Watch", keys, key_bytes).starts_with("-EXECABORT ")) << keys;
    for (const std::string& other : {std::string("MGET"), std::string(200, 'n')}) {
      ASSERT_EQ(send(other, keys, key_bytes), "*1") << keys;
      EXPECT_EQ(client.ReadLine(), "+OK");
    }
  }
}

TEST_F(ProxyServerTest, MillionsOfWatchedKeysOrChannelsAreRefusedAtOnce) {
  Start();
  Client client(server_->port());
  std::string names;
  for (int i = 0; i < 1'000'001; ++i) names += "$1\r\na\r\n";
  client.Send("*1000003\r\n$6\r\nPUBSUB\r\n$6\r\nNUMSUB\r\n" + names);
  EXPECT_TRUE(client.ReadLine().ends_with("name fewer channels at once"));
  client.Send("*1000002\r\n$5\r\nWATCH\r\n" + names + "MULTI\r\nEXEC\r\n");
  EXPECT_EQ(client.ReadLine(), "-ERR one WATCH can name at most 1000000 keys; watch fewer keys");
  EXPECT_EQ(client.ReadLine(), "+OK");
  EXPECT_TRUE(client.ReadLine().starts_with("-EXECABORT "));
}

// Else who writes before it reads learns that the connection is gone, and not of its error.
TEST_F(ProxyServerTest, AfterAProtocolErrorAClientMayFinishItsRequest) {
  Start();
  clock_.Stop();
  Client client(server_->port()), other(server_->port());
  client.Send("*1\r\n$x\r\n");
  EXPECT_EQ(client.ReadLine(), "-ERR Protocol error: invalid bulk length");
  while (!client.Ended()) {
  }
  for (int i = 0; i < 2000 && !HasFailure(); ++i) {
    Expect(other, "PING", "+PONG\r\n");
    EXPECT_TRUE(client.TrySend("x"));
  }
}

TEST_F(ProxyServerTest, RefusesAnArgumentLargerThanItsRequest) {
  options_.meta_seeds = {"127.0.0.1:1"};
  options_.max_request_bytes = options_.max_bulk_bytes - 1;
  obs::Registry metrics;
  SystemClock clock;
  auto server =
      std::make_unique<ProxyServer>(options_, clock, Random(1), metrics, obs::NullLogger());
  absl::Status status = server->Start();
  EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
  EXPECT_NE(status.message().find("max-bulk"), absl::string_view::npos) << status;
}

// A command that no frame holds would end the proxy.
TEST_F(ProxyServerTest, RefusesRequestsLargerThanShardsTake) {
  options_.kv_seeds = {shard_.address()};
  options_.max_request_bytes = wire::kMaxRequestBytes + 1;
  auto server =
      std::make_unique<ProxyServer>(options_, clock_, Random(1), metrics_, obs::NullLogger());
  absl::Status status = server->Start();
  EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
  EXPECT_THAT(std::string(status.message()),
              ::testing::HasSubstr("shards accept at most 49283072 bytes"));
}

TEST_F(ProxyServerTest, TheLargestRequestFitsABatchAndItsFrame) {
  options_.deadline = std::chrono::hours(1);
  options_.io_threads = 1;
  options_.max_request_bytes = options_.max_bulk_bytes = wire::kMaxRequestBytes;
  Start();
  Client client(server_->port());
  const std::string head = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$", end = "\r\n";
  const size_t value = wire::kMaxRequestBytes - head.size() - 8 - 2 * end.size();
  client.Send(head + std::to_string(value) + end + std::string(value, 'v') + end);
  EXPECT_EQ(client.Read(5), "+OK\r\n");
}

TEST_F(ProxyServerTest, ExecStopsWhenTheProxysOwnRepliesAreTooMuch) {
  options_.max_output_bytes = 1 << 16;
  Start();
  Client client(server_->port()), other(server_->port());
  Expect(client, "MULTI\r\nCOMMAND DOCS\r\nCOMMAND DOCS\r\nCONFIG SET maxclients 77",
         "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
  client.Send("EXEC\r\n");
  EXPECT_EQ(client.Read(1), "");
  Expect(other, "CONFIG GET maxclients", "*2\r\n$10\r\nmaxclients\r\n$5\r\n");
}

}  // namespace
}  // namespace kdb::proxy
