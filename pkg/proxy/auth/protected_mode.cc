#include "pkg/proxy/auth/protected_mode.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/tls/credentials.h"

namespace kdb::proxy {

ProtectedMode::ProtectedMode(bool on, const Users& users, tls::Policy client_tls,
                             const Clock& clock, obs::Logger logger)
    : on_(on),
      users_(users),
      client_tls_(std::move(client_tls)),
      clock_(clock),
      log_(std::move(logger)) {}

bool ProtectedMode::Refuses(std::string_view peer) {
  // Each call of the KV API asks, so this does not parse the address.
  if (!on_ || peer.starts_with("127.") || peer.starts_with("[::1]")) return false;
  if (!users_.IsOpen(*users_.Find(acl::kDefaultUser)) || ClientsNeedCertificates()) return false;
  log_.Warn(fmt::format("refused client {}: {}", peer.substr(0, peer.rfind(':')), kRefusal),
            clock_.Now());
  return true;
}

bool ProtectedMode::ClientsNeedCertificates() const {
  return client_tls_.required() && !client_tls_.credentials->current()->authorities().empty();
}

}  // namespace kdb::proxy
