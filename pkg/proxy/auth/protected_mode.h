// Protected mode, as in Redis: a proxy that needs no login serves only clients on loopback.
#pragma once

#include <string_view>

#include "pkg/base/clock.h"
#include "pkg/obs/limited_log.h"
#include "pkg/proxy/auth/users.h"
#include "pkg/tls/policy.h"

namespace kdb::proxy {

// Thread-safe.
class ProtectedMode {
 public:
  static constexpr std::string_view kRefusal =
      "DENIED protected mode: the user default needs no password, so only clients on loopback are "
      "served. Set a password. Or, if everybody who reaches this port may read and change all "
      "data, restart the server with KDB_PROTECTED_MODE=false";

  // `users` and `clock` outlive it.
  ProtectedMode(bool on, const Users& users, tls::Policy client_tls, const Clock& clock,
                obs::Logger logger);

  // `peer` comes from net::FormatAddress. Ask only when a catalog has said who the users are,
  // because it may give the user default a password, or take that away. Logs a refusal.
  bool Refuses(std::string_view peer);

 private:
  bool ClientsNeedCertificates() const;

  const bool on_;
  const Users& users_;
  const tls::Policy client_tls_;
  const Clock& clock_;
  obs::LimitedLog log_;
};

}  // namespace kdb::proxy
