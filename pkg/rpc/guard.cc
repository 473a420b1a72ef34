#include "pkg/rpc/guard.h"

#include <fmt/format.h>
#include <unistd.h>

#include <utility>

#include "absl/strings/escaping.h"
#include "pkg/net/address.h"
#include "pkg/net/peer_user.h"
#include "pkg/rpc/access.h"

namespace kdb::rpc {
namespace {

obs::Counter& Denials(obs::Registry& metrics, const std::string& reason) {
  return metrics.AddCounter(
      "kdb_server_denials_total",
      "Connections and calls refused for their TLS, role or Unix user, by reason",
      {{"reason", reason}});
}

}  // namespace

Guard::Guard(tls::Policy tls, bool own_user_only, const Clock& clock, obs::Registry& metrics,
             obs::Logger logger)
    : tls_(std::move(tls)),
      own_user_only_(own_user_only),
      clock_(clock),
      log_(std::move(logger)),
      plain_(Denials(metrics, "plain")),
      handshakes_(Denials(metrics, "handshake")),
      roles_(Denials(metrics, "role")),
      users_(Denials(metrics, "user")) {}

absl::Status Guard::AdmitOwnUser(int fd) {
  const absl::StatusOr<uid_t> user = net::PeerUser(fd);
  if (absl::IsCancelled(user.status())) return user.status();
  if (user.ok() && (*user == 0 || *user == ::geteuid())) return absl::OkStatus();
  const std::string text = fmt::format(
      "without TLS, this server admits only root and user {} of its machine, but {}. To admit "
      "others, give it tls-dir, or --tls=off (env KDB_TLS)",
      ::geteuid(),
      user.ok() ? fmt::format("the caller is user {}", *user)
                : std::string(user.status().message()));
  return Refuse(users_, net::PeerHost(fd),
                user.ok() ? absl::PermissionDeniedError(text) : absl::UnauthenticatedError(text));
}

absl::Status Guard::AdmitPlain(int fd) {
  if (own_user_only_) return AdmitOwnUser(fd);
  if (!tls_.required()) return absl::OkStatus();
  return Refuse(plain_, net::PeerHost(fd), absl::UnauthenticatedError("this port requires TLS"));
}

absl::Status Guard::AdmitStream(net::Service service, net::Socket& socket) {
  const int fd = socket.tcp().native_handle();
  if (socket.tls() == nullptr) return AdmitPlain(fd);
  const absl::StatusOr<tls::Role> role = socket.tls()->PeerRole();
  const absl::Status status =
      role.ok() ? CheckAccess(&RuleOf(service), *role, socket.tls()->identity().role)
                : role.status();
  return status.ok() ? status : Refuse(roles_, net::PeerHost(fd), status);
}

absl::Status Guard::AdmitCall(std::string_view method, const std::vector<std::string>& uris,
                              std::string_view name) {
  const auto context = tls_.credentials->current();
  const absl::StatusOr<tls::Role> role = context->RoleOf(uris);
  absl::Status status =
      role.ok() ? CheckAccess(FindRule(method), *role, context->identity().role) : role.status();
  if (status.ok()) return status;
  const std::string peer =
      fmt::format("certificate \"{}\"", absl::CHexEscape({name.data(), name.size()}));
  return Refuse(roles_, peer, status);
}

void Guard::NoteFailedHandshake(const std::string& host, const absl::Status& why) {
  handshakes_.Increment();
  log_.Warn(fmt::format("TLS handshake with {} failed: {}", host, std::string(why.message())),
            clock_.Now());
}

absl::Status Guard::Refuse(obs::Counter& counter, std::string_view peer, absl::Status why) {
  counter.Increment();
  log_.Warn(fmt::format("refused {}: {}", peer, std::string(why.message())), clock_.Now());
  return why;
}

}  // namespace kdb::rpc
