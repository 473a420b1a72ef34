// Clients wait for the memory that all of them share, and only one that blocks others is cut off.
#include <functional>
#include <thread>

#include "pkg/proxy/proxy_fixture_test.h"

namespace kdb::proxy {
namespace {

class ProxyMemoryTest : public ProxyServerTest {
 protected:
  static constexpr size_t kValueBytes = 1200 << 10;  // all GETs of a test fit one frame

  ProxyMemoryTest() {
    options_.deadline = std::chrono::hours(1);
    options_.max_input_total_bytes = 1 << 20;
    options_.max_output_total_bytes = 12 << 20;
  }
  std::string Set(const std::string& key) const {
    return "*3\r\n$3\r\nSET\r\n$" + std::to_string(key.size()) + "\r\n" + key + "\r\n" + bulk_;
  }
  // The clock stands still, so that no client seems to stall.
  void RunClients(const std::function<void(Client&)>& each) {
    constexpr size_t kClients = 12;
    clock_.Stop();
    std::vector<std::jthread> threads;
    threads.reserve(kClients);
    for (size_t i = 0; i < kClients; ++i) {
      threads.emplace_back([&] {
        Client client(server_->port(), /*receive_buffer=*/64 << 10);
        each(client);
      });
    }
  }
  // Runs small commands until the gauge shows more than `least`.
  void AwaitGauge(const std::string& name, const obs::Labels& labels, double least) {
    Client small(server_->port());
    while (!HasFailure() && metrics_.AddGauge(name, "", labels).Value() <= least) {
      Expect(small, "SET small 1", "+OK\r\n");
    }
  }

  const std::string bulk_ =
      "$" + std::to_string(kValueBytes) + "\r\n" + std::string(kValueBytes, 'v') + "\r\n";
};

TEST_F(ProxyMemoryTest, RequestsAndTransactionsLargerThanTheBoundTakeTurns) {
  Start();
  RunClients([this](Client& client) {
    client.Send(Set("a") + "MULTI\r\n" + Set("b") + Set("c") + "EXEC\r\n");
    const std::string replies = "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n";
    EXPECT_EQ(client.Read(replies.size()), replies);
  });
}

TEST_F(ProxyMemoryTest, ClientsThatReadTheirLargeRepliesAreNotCutOff) {
  Start();
  Client writer(server_->port());
  writer.Send(Set("a"));
  ASSERT_EQ(writer.Read(5), "+OK\r\n");
  RunClients([this](Client& client) {
    client.Send("GET a\r\nGET a\r\nGET a\r\n");
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(client.Read(bulk_.size()) == bulk_);
  });
}

TEST_F(ProxyMemoryTest, AClientThatStallsAtTheBoundIsCutOffWhenAnotherWaits) {
  Start();
  Client stalled(server_->port()), other(server_->port());
  stalled.Send(Set("stalled").substr(0, kValueBytes));
  AwaitGauge("kdb_proxy_request_bytes", {}, kValueBytes - 1);
  std::jthread sender([&] { other.Send(Set("other")); });
  AwaitGauge("kdb_proxy_memory_waiting_clients", {{"for", "request"}}, 0);
  Client small(server_->port());
  while (!HasFailure() && !stalled.Ended()) {
    clock_.Jump(std::chrono::milliseconds(1));
    Expect(small, "PING", "+PONG\r\n");
  }
  EXPECT_EQ(other.Read(5), "+OK\r\n");
}

}  // namespace
}  // namespace kdb::proxy
