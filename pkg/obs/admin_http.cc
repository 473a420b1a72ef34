#include "pkg/obs/admin_http.h"

#include <fmt/format.h>
#include <microhttpd.h>
#include <netdb.h>
#include <prometheus/text_serializer.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "pkg/base/host_port.h"
#include "pkg/base/status.h"
#include "pkg/obs/process_metrics.h"

namespace kdb::obs {
namespace {

// Longer than scrapes are apart, so that they keep their connection.
constexpr unsigned int kIdleSeconds = 120;

struct AddressInfoDeleter {
  void operator()(addrinfo* info) const { freeaddrinfo(info); }
};
using AddressInfo = std::unique_ptr<addrinfo, AddressInfoDeleter>;

struct Answer {
  unsigned int code = MHD_HTTP_OK;
  const char* type = "text/plain";
  std::string body;
};

Answer Probe(const std::function<absl::Status()>& probe) {
  const absl::Status status = probe();
  if (status.ok()) return {.body = "ok\n"};
  return {.code = MHD_HTTP_SERVICE_UNAVAILABLE, .body = std::string(status.message()) + "\n"};
}

bool HasIpv6() {
  const int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd >= 0) close(fd);
  return fd >= 0;
}

// Where to listen. Null when the host is not known.
AddressInfo Resolve(const HostPort& where) {
  const char* any = HasIpv6() ? "::" : "0.0.0.0";
  addrinfo hints{};
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  // A name with addresses of both families, as localhost, means the IPv4 one.
  for (int family : {AF_INET, AF_INET6}) {
    hints.ai_family = family;
    addrinfo* found = nullptr;
    const char* host = where.host.empty() ? any : where.host.c_str();
    if (getaddrinfo(host, where.port.c_str(), &hints, &found) == 0) return AddressInfo(found);
  }
  return nullptr;
}

}  // namespace

// One thread serves all connections, so none of them can keep another waiting.
class AdminHttp::Server final {
 public:
  Server(Registry& registry, Probes probes)
      : registry_(registry),
        probes_(std::move(probes)),
        ready_(registry.AddGauge("kdb_ready", "1 while /readyz answers 200")),
        displaced_(registry.AddCounter("kdb_admin_connections_displaced_total",
                                       "Admin connections closed to make room for new ones")) {}
  ~Server() {
    if (daemon_ != nullptr) MHD_stop_daemon(daemon_);
  }

  bool Listen(const addrinfo& address) {
    const unsigned int family = address.ai_family == AF_INET6 ? MHD_USE_DUAL_STACK : MHD_NO_FLAG;
    daemon_ = MHD_start_daemon(MHD_USE_EPOLL_INTERNAL_THREAD | MHD_USE_ITC | family, 0, nullptr,
                               nullptr, OnRequest, this, MHD_OPTION_SOCK_ADDR, address.ai_addr,
                               MHD_OPTION_NOTIFY_CONNECTION, OnConnection, this,
                               // At its own limit the library accepts no more; a displaced
                               // connection counts until its turn comes.
                               MHD_OPTION_CONNECTION_LIMIT, 2 * kMaxConnections,
                               MHD_OPTION_CONNECTION_TIMEOUT, kIdleSeconds, MHD_OPTION_END);
    return daemon_ != nullptr;
  }

  int port() const { return MHD_get_daemon_info(daemon_, MHD_DAEMON_INFO_BIND_PORT)->port; }

 private:
  static void OnConnection(void* self, MHD_Connection* connection, void** /*context*/,
                           MHD_ConnectionNotificationCode what) {
    auto& server = *static_cast<Server*>(self);
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
      server.MakeRoom();
      server.used_[connection] = ++server.uses_;
    } else {
      server.used_.erase(connection);
    }
  }

  // Called for a request's head, then for each piece of its body, then to answer.
  static MHD_Result OnRequest(void* self, MHD_Connection* connection, const char* path,
                              const char* /*method*/, const char* /*version*/, const char* /*body*/,
                              size_t* body_size, void** request) {
    auto& server = *static_cast<Server*>(self);
    if (std::exchange(*request, self) == nullptr) return MHD_YES;
    if (std::exchange(*body_size, 0) > 0) return MHD_YES;
    if (auto it = server.used_.find(connection); it != server.used_.end()) {
      it->second = ++server.uses_;
    }
    const Answer answer = server.AnswerTo(path);
    MHD_Response* response = MHD_create_response_from_buffer(
        answer.body.size(), const_cast<char*>(answer.body.data()), MHD_RESPMEM_MUST_COPY);
    if (response == nullptr) return MHD_NO;
    MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, answer.type);
    const MHD_Result queued = MHD_queue_response(connection, answer.code, response);
    MHD_destroy_response(response);
    return queued;
  }

  Answer AnswerTo(std::string_view path) const {
    if (path == "/livez") return Probe(probes_.live);
    if (path == "/readyz") return Probe(probes_.ready);
    if (path == "/startupz") return Probe(probes_.started);
    if (path != "/metrics") return {.code = MHD_HTTP_NOT_FOUND, .body = "no such page\n"};
    ready_.Set(probes_.ready().ok() ? 1 : 0);
    auto families = registry_.prometheus()->Collect();
    for (prometheus::MetricFamily& family : ReadProcessMetrics()) {
      families.push_back(std::move(family));
    }
    return {.type = "text/plain; version=0.0.4; charset=utf-8",
            .body = prometheus::TextSerializer().Serialize(families)};
  }

  // Whose last request is oldest gives way: it may be half a request, or nobody reads the answer.
  void MakeRoom() {
    if (used_.size() < kMaxConnections) return;
    auto oldest = std::min_element(used_.begin(), used_.end(), [](const auto& a, const auto& b) {
      return a.second < b.second;
    });
    const MHD_ConnectionInfo* info =
        MHD_get_connection_info(oldest->first, MHD_CONNECTION_INFO_CONNECTION_FD);
    shutdown(info->connect_fd, SHUT_RDWR);  // the library sees its end and closes it
    used_.erase(oldest);
    displaced_.Increment();
  }

  Registry& registry_;
  const Probes probes_;
  Gauge& ready_;
  Counter& displaced_;
  MHD_Daemon* daemon_ = nullptr;

  // Of the library's thread.
  std::map<MHD_Connection*, uint64_t> used_;  // when: the number of the use
  uint64_t uses_ = 0;
};

AdminHttp::AdminHttp(std::unique_ptr<Server> server) : server_(std::move(server)) {}
AdminHttp::~AdminHttp() = default;
int AdminHttp::port() const { return server_->port(); }

absl::StatusOr<std::unique_ptr<AdminHttp>> AdminHttp::Start(const std::string& address,
                                                            Registry& registry, Probes probes) {
  KDB_ASSIGN_OR_RETURN(const HostPort where, ParseAddress(address));
  const AddressInfo found = Resolve(where);
  auto server = std::make_unique<Server>(registry, std::move(probes));
  if (found == nullptr || !server->Listen(*found)) {
    return absl::UnavailableError(
        fmt::format("cannot serve metrics on {}: the port is in use, or the address does not "
                    "belong to this host",
                    address));
  }
  return std::unique_ptr<AdminHttp>(new AdminHttp(std::move(server)));
}

}  // namespace kdb::obs
