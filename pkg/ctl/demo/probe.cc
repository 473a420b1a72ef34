#include "pkg/ctl/demo/probe.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <string_view>
#include <system_error>

#include "absl/status/statusor.h"

namespace kdb::ctl {
namespace {

// Far more than a server on this machine needs.
constexpr timeval kPatience{.tv_sec = 5, .tv_usec = 0};
constexpr size_t kMaxAnswerBytes = 64 << 10;

// A TCP socket, closed at the end.
class Socket {
 public:
  Socket() : fd_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {}
  ~Socket() { close(fd_); }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  int fd() const { return fd_; }

 private:
  int fd_;
};

sockaddr_in OnLoopback(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

std::string LastError() { return std::system_category().message(errno); }

// What the server says until it closes the connection.
absl::StatusOr<std::string> AskOnce(uint16_t port, const std::string& request) {
  const Socket socket;
  const sockaddr_in address = OnLoopback(port);
  setsockopt(socket.fd(), SOL_SOCKET, SO_RCVTIMEO, &kPatience, sizeof(kPatience));
  if (connect(socket.fd(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0 ||
      send(socket.fd(), request.data(), request.size(), MSG_NOSIGNAL) < 0) {
    return absl::UnavailableError(LastError());
  }
  std::string answer;
  char buffer[4096];
  while (answer.size() < kMaxAnswerBytes) {
    const ssize_t n = recv(socket.fd(), buffer, sizeof(buffer), 0);
    if (n < 0) return absl::UnavailableError(LastError());
    if (n == 0) break;
    answer.append(buffer, static_cast<size_t>(n));
  }
  return answer;
}

}  // namespace

absl::Status ProbeHttp(const std::string& address, const std::string& path) {
  const int port = std::atoi(address.c_str() + address.rfind(':') + 1);
  absl::StatusOr<std::string> answer =
      AskOnce(static_cast<uint16_t>(port), fmt::format("GET {} HTTP/1.0\r\n\r\n", path));
  if (!answer.ok()) {
    return absl::UnavailableError(
        fmt::format("{}: {}", address, std::string(answer.status().message())));
  }
  const std::string_view text = *answer;
  if (text.substr(0, text.find('\r')).find(" 200") != std::string_view::npos) {
    return absl::OkStatus();
  }
  const std::string_view body = text.substr(std::min(text.find("\r\n\r\n"), text.size()));
  const size_t begin = std::min(body.find_first_not_of("\r\n"), body.size());
  return absl::UnavailableError(
      fmt::format("{}: {}", address, body.substr(begin, body.find('\n', begin) - begin)));
}

absl::Status ProbePortFree(uint16_t port) {
  const Socket socket;
  const int one = 1;
  setsockopt(socket.fd(), SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
  const sockaddr_in address = OnLoopback(port);
  if (bind(socket.fd(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0) {
    return absl::OkStatus();
  }
  return absl::AlreadyExistsError(fmt::format("port {}: {}", port, LastError()));
}

}  // namespace kdb::ctl
