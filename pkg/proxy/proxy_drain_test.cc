// A stopping proxy ends its connections without losing a reply or cutting a transaction.
#include <algorithm>
#include <thread>

#include "pkg/proxy/proxy_fixture_test.h"

namespace kdb::proxy {
namespace {

using std::chrono::milliseconds;

TEST_F(ProxyServerTest, DrainFinishesAndCloses) {
  options_.last_command = {};
  Start();
  Client idle(server_->port()), busy(server_->port());
  Expect(idle, "PING", "+PONG\r\n");
  Expect(busy, "SET a 1", "+OK\r\n");
  EXPECT_TRUE(server_->Drain(milliseconds(10000)));
  EXPECT_FALSE(server_->ready());
  EXPECT_EQ(idle.Read(1), "");
  EXPECT_EQ(busy.Read(1), "");
  server_->Stop();
}

// A client that looks at its connection before it sends, as pools do, never loses a command.
TEST_F(ProxyServerTest, DrainEndsAConnectionTogetherWithAReply) {
  options_.last_command = std::chrono::hours(1);
  options_.io_threads = 1;
  Start();
  Client busy(server_->port()), fresh(server_->port());
  Expect(busy, "SET a 1", "+OK\r\n");
  Expect(fresh, "PING", "+PONG\r\n");
  std::thread drain([&] { EXPECT_TRUE(server_->Drain(milliseconds(60'000))); });
  while (!busy.Ended() && !HasFailure()) Expect(busy, "GET a", "$1\r\n1\r\n");
  Expect(fresh, "PING", "+PONG\r\n");
  EXPECT_FALSE(fresh.Ended());  // it may still be about to send its first command
  Expect(fresh, "GET a", "$1\r\n1\r\n");
  EXPECT_TRUE(fresh.Ended());
  drain.join();
}

TEST_F(ProxyServerTest, DrainLetsOpenTransactionsFinish) {
  options_.last_command = {};
  options_.io_threads = 1;
  Start();
  Client idle(server_->port()), watcher(server_->port()), queuer(server_->port());
  Expect(idle, "PING", "+PONG\r\n");
  Expect(watcher, "WATCH a", "+OK\r\n");
  Expect(queuer, "MULTI", "+OK\r\n");
  const std::jthread drain([&] { EXPECT_TRUE(server_->Drain(std::chrono::hours(1))); });
  EXPECT_EQ(idle.Read(1), "");
  Expect(watcher, "GET a", "$-1\r\n");
  Expect(watcher, "MULTI", "+OK\r\n");
  Expect(watcher, "SET a 1", "+QUEUED\r\n");
  Expect(watcher, "EXEC", "*1\r\n+OK\r\n");
  EXPECT_EQ(watcher.Read(1), "");
  queuer.Send("SET b 1\r\nEXEC\r\nMULTI\r\nSET b 2\r\n");
  EXPECT_EQ(queuer.ReadAll(), "+QUEUED\r\n*1\r\n+OK\r\n");
}

// The client reads nothing until its connection has ended, and has sent more than the proxy read.
TEST_F(ProxyServerTest, DrainLosesNoReplyOfACommandThatWasExecuted) {
  options_.last_command = {};
  Start();
  Client client(server_->port(), /*receive_buffer=*/4096);
  std::string commands;
  for (int i = 1; i <= 200'000; ++i) {
    commands += "SET k " + std::to_string(i) + "\r\nGET " + std::string(100, 'x') + "\r\n";
  }
  std::thread sender([&] { client.SendWhatItTakes(commands); });
  while (shard_.Value("k").empty()) {
  }
  std::thread drain([&] { EXPECT_TRUE(server_->Drain(milliseconds(60'000))); });
  while (server_->ready()) {
  }
  std::string replies = client.ReadAll();
  sender.join();
  drain.join();
  EXPECT_EQ(std::count(replies.begin(), replies.end(), '+'), std::stoi(shard_.Value("k")));
}

}  // namespace
}  // namespace kdb::proxy
