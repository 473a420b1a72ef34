#include "pkg/obs/admin_http.h"

#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <deque>

namespace kdb::obs {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// A connection to a port of the loopback address.
class Client {
 public:
  explicit Client(int port, int family = AF_INET)
      : fd_(socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in v4{};
    v4.sin_family = AF_INET;
    v4.sin_port = htons(static_cast<uint16_t>(port));
    v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    sockaddr_in6 v6{};
    v6.sin6_family = AF_INET6;
    v6.sin6_port = v4.sin_port;
    v6.sin6_addr = in6addr_loopback;
    EXPECT_EQ(family == AF_INET ? connect(fd_, reinterpret_cast<sockaddr*>(&v4), sizeof(v4))
                                : connect(fd_, reinterpret_cast<sockaddr*>(&v6), sizeof(v6)),
              0);
  }
  ~Client() { close(fd_); }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  void Send(const std::string& text) {
    EXPECT_EQ(send(fd_, text.data(), text.size(), MSG_NOSIGNAL), static_cast<ssize_t>(text.size()));
  }
  // Up to `end`, or to the end of the connection.
  std::string Read(const std::string& end = "") {
    std::string text;
    for (char c; (end.empty() || !text.ends_with(end)) && read(fd_, &c, 1) == 1;) text += c;
    return text;
  }
  bool IsOpen() {
    char c;
    return recv(fd_, &c, 1, MSG_DONTWAIT | MSG_PEEK) == -1 && errno == EAGAIN;
  }

 private:
  int fd_;
};

std::string Ask(int port, const std::string& request, int family = AF_INET) {
  Client client(port, family);
  client.Send(request + " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  return client.Read();
}

std::string Get(int port, const std::string& path, int family = AF_INET) {
  return Ask(port, "GET " + path, family);
}

class AdminHttpTest : public ::testing::Test {
 protected:
  absl::StatusOr<std::unique_ptr<AdminHttp>> Start(const std::string& address) {
    return AdminHttp::Start(address, registry_,
                            {.live = absl::OkStatus,
                             .ready = [] { return absl::UnavailableError("no leader is known"); },
                             .started = absl::OkStatus});
  }
  // The port, or 0.
  int Serve(const std::string& address) {
    auto server = Start(address);
    EXPECT_TRUE(server.ok()) << server.status();
    if (!server.ok()) return 0;
    server_ = *std::move(server);
    return server_->port();
  }

  Registry registry_;
  std::unique_ptr<AdminHttp> server_;
};

TEST_F(AdminHttpTest, ServesMetricsAndProbes) {
  registry_.AddCounter("kdb_test_total", "A test").Increment(3);
  const int port = Serve("127.0.0.1:0");
  const std::string metrics = Get(port, "/metrics");
  EXPECT_THAT(metrics, HasSubstr("kdb_test_total 3"));
  EXPECT_THAT(metrics, HasSubstr("\nprocess_open_fds "));
  EXPECT_THAT(metrics, HasSubstr("Content-Type: text/plain; version=0.0.4; charset=utf-8\r\n"));
  EXPECT_THAT(Get(port, "/livez"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Get(port, "/livez?verbose"), StartsWith("HTTP/1.1 200"));
  const std::string ready = Get(port, "/readyz");
  EXPECT_THAT(ready, StartsWith("HTTP/1.1 503"));
  EXPECT_THAT(ready, EndsWith("\r\n\r\nno leader is known\n"));
  EXPECT_THAT(Get(port, "/startupz"), EndsWith("\r\n\r\nok\n"));
  EXPECT_THAT(Get(port, "/other"), StartsWith("HTTP/1.1 404"));
}

TEST_F(AdminHttpTest, EachScrapeHasTheCurrentReadiness) {
  std::atomic<bool> ready = false;
  const auto probe = [&] { return ready ? absl::OkStatus() : absl::UnavailableError("behind"); };
  const auto server =
      AdminHttp::Start("127.0.0.1:0", registry_, {absl::OkStatus, probe, absl::OkStatus}).value();
  EXPECT_THAT(Get(server->port(), "/metrics"), HasSubstr("\nkdb_ready 0\n"));
  ready = true;
  EXPECT_THAT(Get(server->port(), "/metrics"), HasSubstr("\nkdb_ready 1\n"));
}

TEST_F(AdminHttpTest, AnswersHeadWithoutABodyAndIgnoresThatOfARequest) {
  const int port = Serve("127.0.0.1:0");
  const std::string head = Ask(port, "HEAD /livez");
  EXPECT_THAT(head, StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(head, EndsWith("\r\n\r\n"));
  Client client(port);
  client.Send("POST /livez HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc");
  EXPECT_THAT(client.Read("ok\n"), StartsWith("HTTP/1.1 200"));
}

TEST_F(AdminHttpTest, KeepsAConnectionForTheNextRequest) {
  Client client(Serve("127.0.0.1:0"));
  for (int i = 0; i < 3; ++i) {
    client.Send("GET /livez HTTP/1.1\r\nHost: a\r\n\r\n");
    EXPECT_THAT(client.Read("ok\n"), StartsWith("HTTP/1.1 200"));
  }
}

TEST_F(AdminHttpTest, AnswersWhileOthersSayNothingOrHalfARequestOrDoNotRead) {
  registry_.AddCounter("kdb_test_total", std::string(8 << 20, 'x'));
  const int port = Serve("127.0.0.1:0");
  std::deque<Client> silent;
  for (int i = 0; i < 100; ++i) silent.emplace_back(port);
  for (int i = 0; i < 50; ++i) silent[i].Send("GET /livez HTTP/1.1\r\nHost:");
  std::deque<Client> deaf;
  for (int i = 0; i < 3; ++i) {
    deaf.emplace_back(port).Send("GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n");
  }
  EXPECT_THAT(Get(port, "/livez"), StartsWith("HTTP/1.1 200"));
  // It was no time-out that made way.
  for (Client& client : silent) EXPECT_TRUE(client.IsOpen());
}

TEST_F(AdminHttpTest, ClosesWhoIsIdleForLongestWhenThereAreTooMany) {
  rlimit limit{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &limit), 0);
  // Both ends of each connection are in this process.
  limit.rlim_cur = std::max<rlim_t>(limit.rlim_cur, 2 * AdminHttp::kMaxConnections + 64);
  if (::setrlimit(RLIMIT_NOFILE, &limit) != 0) GTEST_SKIP() << "needs ulimit -n " << limit.rlim_cur;
  const std::string request = "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n";
  const int port = Serve("127.0.0.1:0");
  std::deque<Client> clients;
  for (unsigned i = 0; i < AdminHttp::kMaxConnections; ++i) clients.emplace_back(port);
  // When the last one has its answer, all were accepted. Then the first is the last one used.
  for (Client* client : {&clients.back(), &clients.front()}) {
    client->Send(request);
    EXPECT_THAT(client->Read("ok\n"), StartsWith("HTTP/1.1 200"));
  }
  EXPECT_THAT(Get(port, "/livez"), StartsWith("HTTP/1.1 200"));
  EXPECT_EQ(clients[1].Read(), "");
  EXPECT_TRUE(clients[2].IsOpen());
  clients[0].Send("GET /metrics HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  EXPECT_THAT(clients[0].Read(), HasSubstr("kdb_admin_connections_displaced_total 1\n"));
}

TEST_F(AdminHttpTest, SaysWhichAddressIsTaken) {
  const std::string address = "127.0.0.1:" + std::to_string(Serve("127.0.0.1:0"));
  auto second = Start(address);
  EXPECT_EQ(second.status().code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(second.status().message()), HasSubstr(address));
  EXPECT_TRUE(absl::IsInvalidArgument(Start("9079").status()));
}

TEST_F(AdminHttpTest, ServesOneAddressOrAllOfBothFamilies) {
  EXPECT_THAT(Get(Serve(":0"), "/livez"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Get(Serve("localhost:0"), "/livez"), StartsWith("HTTP/1.1 200"));
  if (!Start("[::1]:0").ok()) GTEST_SKIP() << "this machine has no IPv6";
  EXPECT_THAT(Get(Serve("[::1]:0"), "/livez", AF_INET6), StartsWith("HTTP/1.1 200"));
  for (const char* all : {":0", "[::]:0"}) {
    const int port = Serve(all);
    EXPECT_THAT(Get(port, "/livez", AF_INET6), StartsWith("HTTP/1.1 200"));
    EXPECT_THAT(Get(port, "/livez"), StartsWith("HTTP/1.1 200"));
  }
}

}  // namespace
}  // namespace kdb::obs
