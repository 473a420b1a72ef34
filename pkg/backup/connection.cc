#include "pkg/backup/connection.h"

#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "pkg/base/host_port.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

class TcpConnection final : public Connection {
 public:
  explicit TcpConnection(std::string address) : address_(std::move(address)) {}
  TcpConnection(const TcpConnection&) = delete;
  TcpConnection& operator=(const TcpConnection&) = delete;
  ~TcpConnection() override {
    if (socket_ >= 0) close(socket_);
  }

  absl::Status Open(const addrinfo& peer, std::chrono::seconds timeout) {
    socket_ = socket(peer.ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const timeval limit{.tv_sec = timeout.count(), .tv_usec = 0};
    const int on = 1;
    const bool opened = socket_ >= 0 &&
                        setsockopt(socket_, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0 &&
                        setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) == 0 &&
                        setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0 &&
                        connect(socket_, peer.ai_addr, peer.ai_addrlen) == 0;
    return opened ? absl::OkStatus() : Failed("connect to");
  }

  absl::Status Send(std::string_view bytes) override {
    while (!bytes.empty()) {
      const ssize_t sent = send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (sent < 0 && errno != EINTR) return Failed("send to");
      if (sent > 0) bytes.remove_prefix(static_cast<size_t>(sent));
    }
    return absl::OkStatus();
  }

  absl::Status Receive(std::string* bytes) override {
    char buffer[16 << 10];
    ssize_t count = 0;
    do {
      count = recv(socket_, buffer, sizeof(buffer), 0);
    } while (count < 0 && errno == EINTR);
    if (count < 0) return Failed("read from");
    if (count == 0) return absl::UnavailableError(address_ + " closed the connection");
    bytes->append(buffer, static_cast<size_t>(count));
    return absl::OkStatus();
  }

 private:
  absl::Status Failed(std::string_view action) const {
    const int error = errno == EAGAIN || errno == EINPROGRESS ? ETIMEDOUT : errno;
    return absl::UnavailableError(
        fmt::format("cannot {} {}: {}", action, address_, std::generic_category().message(error)));
  }

  const std::string address_;
  int socket_ = -1;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Connection>> Connect(const std::string& address,
                                                    std::chrono::seconds timeout) {
  KDB_RETURN_IF_ERROR(CheckPeerAddress(address));
  KDB_ASSIGN_OR_RETURN(const HostPort peer, ParseAddress(address));
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = getaddrinfo(peer.host.c_str(), peer.port.c_str(), &hints, &found)) {
    return absl::UnavailableError(
        fmt::format("cannot resolve {}: {}", peer.host, gai_strerror(error)));
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, freeaddrinfo);
  absl::Status status = absl::UnavailableError(peer.host + " has no address");
  for (const addrinfo* candidate = found; candidate != nullptr; candidate = candidate->ai_next) {
    auto connection = std::make_unique<TcpConnection>(address);
    status = connection->Open(*candidate, timeout);
    if (status.ok()) return connection;
  }
  return status;
}

}  // namespace kdb::backup
