#include "pkg/ctl/standalone/client_port.h"

#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <system_error>

#include "pkg/base/host_port.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/client/resp_client.h"
#include "pkg/ctl/printable.h"

namespace kdb::ctl {
namespace {

constexpr std::chrono::seconds kWritePatience{3};

// A TCP socket and the address that it would listen on.
class Endpoint {
 public:
  Endpoint(const std::string& host, const std::string& port) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    if (::getaddrinfo(host.c_str(), port.c_str(), &hints, &found_) != 0) return;
    fd_ = ::socket(found_->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    error_ = fd_ < 0 ? errno : 0;
  }
  ~Endpoint() {
    if (fd_ >= 0) ::close(fd_);
    if (found_ != nullptr) ::freeaddrinfo(found_);
  }
  Endpoint(const Endpoint&) = delete;
  Endpoint& operator=(const Endpoint&) = delete;

  // Returns 0 or errno.
  int Bind() const {
    if (error_ != 0) return error_;
    const int one = 1;
    ::setsockopt(fd_, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
    return ::bind(fd_, found_->ai_addr, found_->ai_addrlen) == 0 ? 0 : errno;
  }

  // Whether it is an IPv6 socket that also serves IPv4.
  bool IsDualStack() const {
    int only = 1;
    socklen_t size = sizeof(only);
    return ::getsockopt(fd_, IPPROTO_IPV6, IPV6_V6ONLY, &only, &size) == 0 && only == 0;
  }

  // Call it after Bind has succeeded.
  std::string Numeric(uint16_t port) const {
    char host[NI_MAXHOST] = {};
    ::getnameinfo(found_->ai_addr, found_->ai_addrlen, host, sizeof(host), nullptr, 0,
                  NI_NUMERICHOST);
    return found_->ai_family == AF_INET6 ? fmt::format("[{}]:{}", host, port)
                                         : fmt::format("{}:{}", host, port);
  }

 private:
  addrinfo* found_ = nullptr;
  int fd_ = -1;
  int error_ = EADDRNOTAVAIL;  // of the constructor
};

// One socket for all addresses leaves no room for another on that port.
std::vector<std::string> WithoutOverlap(const std::vector<std::string>& hosts) {
  const auto has = [&](std::initializer_list<const char*> names) {
    return std::find_first_of(hosts.begin(), hosts.end(), names.begin(), names.end()) !=
           hosts.end();
  };
  if (!has({"*", "::", "-::", "::*", "-::*"})) return hosts;
  if (Endpoint("::", "0").IsDualStack()) return {"::"};
  return {"0.0.0.0", "-::"};
}

absl::Status CannotBind(const std::string& host, uint16_t port, int error) {
  if (error == EADDRINUSE) {
    return absl::UnavailableError(fmt::format(
        "port {} is in use: stop the program that has it (Redis?), or choose another --port",
        port));
  }
  return absl::FailedPreconditionError(
      fmt::format("cannot listen on {}, port {} ({}): choose another {}", Printable(host), port,
                  std::system_category().message(error), error == EACCES ? "--port" : "--bind"));
}

// For a command that replies OK or null.
absl::Status JudgeProxy(std::string_view command, const absl::StatusOr<client::Answer>& reply) {
  if (absl::IsUnavailable(reply.status())) {
    return absl::UnavailableError(fmt::format("{} got no reply", command));
  }
  KDB_RETURN_IF_ERROR(reply.status());
  if (reply->is_null() || reply->text == "OK") return absl::OkStatus();
  const std::string error = Printable(reply->text);
  const bool denied = error.starts_with("NOAUTH") || error.starts_with("NOPERM") ||
                      error.starts_with("WRONGPASS") || error.starts_with("ERR AUTH") ||
                      error.starts_with("DENIED");
  return denied ? absl::PermissionDeniedError(error) : absl::FailedPreconditionError(error);
}

absl::Status LogInAndCall(const std::string& address, const std::string& password,
                          const std::vector<std::string_view>& words) {
  KDB_ASSIGN_OR_RETURN(const HostPort where, ParseAddress(address));
  // A container has an IPv6 socket for all addresses even if it has no IPv6 address.
  const bool listens_on_all = where.host == "::" || where.host == "0.0.0.0";
  const std::string peer = listens_on_all ? "127.0.0.1:" + where.port : address;
  const auto dial = [](const std::string& to) { return client::Connect(to, kWritePatience); };
  const client::Access access{"proxy", "", password, dial};
  client::RespClient proxy(peer, access);
  KDB_RETURN_IF_ERROR(proxy.Dial());
  KDB_RETURN_IF_ERROR(proxy.LogIn(/*database=*/0, JudgeProxy));
  return JudgeProxy(words[0], proxy.Call(words));
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ListenAddresses(const std::vector<std::string>& hosts,
                                                         uint16_t port) {
  std::vector<std::string> addresses;
  for (const std::string& given : WithoutOverlap(hosts)) {
    const bool optional = given.starts_with('-');
    const std::string host = given.substr(optional ? 1 : 0);
    const Endpoint endpoint(host, std::to_string(port));
    const int error = endpoint.Bind();
    if (optional && (error == EADDRNOTAVAIL || error == EAFNOSUPPORT)) continue;
    if (error != 0) return CannotBind(host, port, error);
    const std::string address = endpoint.Numeric(port);
    if (std::find(addresses.begin(), addresses.end(), address) == addresses.end()) {
      addresses.push_back(address);
    }
  }
  if (addresses.empty()) return CannotBind(hosts.front(), port, EADDRNOTAVAIL);
  return addresses;
}

absl::Status ProbeWrite(const std::string& address, const std::string& password) {
  Random random(SystemSeed());
  const std::string key = fmt::format("kdb-health:{:016x}{:016x}", random.Next(), random.Next());
  return LogInAndCall(address, password, {"SET", key, "", "XX"});
}

absl::Status SetKeyEvents(const std::string& address, const std::string& password,
                          const std::string& classes) {
  return LogInAndCall(address, password, {"CONFIG", "SET", "notify-keyspace-events", classes});
}

}  // namespace kdb::ctl
