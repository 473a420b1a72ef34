// Connections and KV API calls wait in line at a shard group that does not keep up.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <optional>
#include <thread>

#include "pkg/proxy/proxy_fixture_test.h"
#include "pkg/rpc/channel.h"
#include "proto/kv.grpc.pb.h"

namespace kdb::proxy {
namespace {

// The clock moves only when a test moves it.
class ProxyTurnsTest : public ProxyServerTest {
 protected:
  static std::string SetOf(const std::string& key, size_t bytes) {
    return fmt::format("*3\r\n$3\r\nSET\r\n${}\r\n{}\r\n${}\r\n{}\r\n", key.size(), key, bytes,
                       std::string(bytes, 'v'));
  }
  // The group holds its answers back, and one large write fills the queue behind two batches.
  void StartWithFullQueue() {
    options_.io_threads = 1;
    Start();
    filler_.emplace(server_->port());
    Expect(*filler_, "SET warm 1", "+OK\r\n");
    clock_.Stop();
    shard_.HoldWriteReplies(true);
    for (const char* key : {"first", "second"}) {
      filler_->Send(SetOf(key, 1));
      shard_.AwaitKey(key);
    }
    filler_->Send(SetOf("third", 600 << 10) + SetOf("fourth", 1));
    AwaitInLine(1);
  }
  void AwaitInLine(double clients) {
    const routing::RouterMetrics metrics(metrics_);
    while (metrics.clients_in_line.Value() != clients) std::this_thread::yield();
  }
  // Every flush of the router looks for hang-ups.
  void AwaitFlush(Client& reader) { Expect(reader, "GET warm", "$1\r\n1\r\n"); }

  std::optional<Client> filler_;
};

TEST_F(ProxyTurnsTest, WaitingWritesHoldUpNeitherPingNorReads) {
  StartWithFullQueue();
  Client writer(server_->port()), other(server_->port());
  Expect(writer, "PUBLISH c m\r\nMULTI\r\nSET a 1\r\nEXEC\r\nGET a", ":0\r\n+OK\r\n+QUEUED\r\n");
  AwaitInLine(2);
  Expect(other, "PING\r\nGET a", "+PONG\r\n$-1\r\n");
  shard_.HoldWriteReplies(false);
  EXPECT_EQ(writer.Read(16), "*1\r\n+OK\r\n$1\r\n1\r\n");
}

TEST_F(ProxyTurnsTest, ATransactionThatTimesOutInLineIsOver) {
  StartWithFullQueue();
  Client client(server_->port());
  Expect(client, "MULTI\r\nSET a 1\r\nEXEC\r\nPING", "+OK\r\n+QUEUED\r\n");
  AwaitInLine(2);
  clock_.Jump(options_.deadline);
  EXPECT_THAT(client.ReadLine(), ::testing::StartsWith("-TIMEOUT "));
  EXPECT_EQ(client.ReadLine(), "+PONG");
}

TEST_F(ProxyTurnsTest, AClientThatGivesUpBehindUnreadInputIsRefused) {
  StartWithFullQueue();
  Client client(server_->port());
  client.Send("SET a 1\r\nPING\r\n");
  AwaitInLine(2);
  client.Send("PING\r\n");
  clock_.Jump(std::chrono::milliseconds(200));
  client.CloseSending();
  EXPECT_EQ(client.ReadAll(), fmt::format("-{}\r\n", routing::kHungUpText));
}

TEST_F(ProxyTurnsTest, TheBlockingPopOfAClientThatLeftDoesNotStart) {
  StartWithFullQueue();
  Client client(server_->port()), reader(server_->port());
  client.Send("SET a 1\r\nBLPOP a 0\r\n");
  client.CloseSending();
  AwaitInLine(2);
  AwaitFlush(reader);
  shard_.HoldWriteReplies(false);
  EXPECT_EQ(client.ReadAll(), "+OK\r\n");
}

TEST_F(ProxyTurnsTest, AClientThatLeftGivesItsPlaceToANewOne) {
  options_.max_clients = 3;
  StartWithFullQueue();
  Client left(server_->port()), reader(server_->port());
  left.Send("SET a 1\r\n");
  left.CloseSending();
  AwaitInLine(2);
  AwaitFlush(reader);
  Client next(server_->port());
  Expect(next, "PING", "+PONG\r\n");
  EXPECT_EQ(left.Read(1), "");
  EXPECT_EQ(routing::RouterMetrics(metrics_).dropped_commands.Value(), 1);
}

TEST_F(ProxyTurnsTest, AClientThatLeftGivesUpItsMemory) {
  options_.max_input_total_bytes = 4 << 20;
  StartWithFullQueue();
  Client left(server_->port()), other(server_->port());
  left.Send(SetOf("a", 2 << 20));
  left.CloseSending();
  AwaitInLine(2);
  AwaitFlush(other);
  clock_.Jump(std::chrono::milliseconds(200));
  other.Send(SetOf("b", 1 << 20));
  EXPECT_THAT(left.ReadLine(), ::testing::StartsWith("-TIMEOUT "));
  shard_.HoldWriteReplies(false);
  EXPECT_EQ(other.ReadLine(), "+OK");
}

TEST_F(ProxyTurnsTest, ADrainAnswersCommandsInLine) {
  options_.last_command = {};
  StartWithFullQueue();
  Client idle(server_->port());
  AwaitFlush(idle);
  const std::jthread drain([this] { EXPECT_TRUE(server_->Drain(std::chrono::hours(1))); });
  EXPECT_EQ(idle.ReadAll(), "");
  shard_.HoldWriteReplies(false);
  EXPECT_EQ(filler_->ReadAll(), "+OK\r\n+OK\r\n+OK\r\n+OK\r\n");
}

TEST_F(ProxyTurnsTest, AKvCallWaitsInLine) {
  StartWithFullQueue();
  const std::jthread release([this] {
    AwaitInLine(2);
    shard_.HoldWriteReplies(false);
  });
  auto stub = kv::v1::KV::NewStub(
      rpc::NewChannel("127.0.0.1:" + std::to_string(server_->kv_port()), "test"));
  grpc::ClientContext context;
  kv::v1::PutRequest request;
  request.set_key("a");
  request.set_value("1");
  kv::v1::PutResponse response;
  EXPECT_TRUE(stub->Put(&context, request, &response).ok());
  EXPECT_EQ(shard_.Value("a"), "1");
}

// Each WATCH holds the later commands back, and the replies before it meet a closed socket.
TEST_F(ProxyTurnsTest, CommandsRunAfterAReplyCouldNotBeWritten) {
  Start();
  std::string commands;
  for (int i = 0; i < 50; ++i) commands += "WATCH w\r\nGET w\r\n";
  Client(server_->port()).Send(commands + "PUBLISH c m\r\nMULTI\r\nSET a 1\r\nEXEC\r\n");
  shard_.AwaitKey("a");
}

}  // namespace
}  // namespace kdb::proxy
