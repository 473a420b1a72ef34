// Applies the rules of access.h at a server's port, and logs and counts what it refuses.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/net/frame.h"
#include "pkg/net/socket.h"
#include "pkg/obs/limited_log.h"
#include "pkg/obs/metrics.h"
#include "pkg/tls/policy.h"

namespace kdb::rpc {

// Thread-safe.
class Guard {
 public:
  // `own_user_only` is as in ServerOptions. `clock` and `metrics` outlive the guard.
  Guard(tls::Policy tls, bool own_user_only, const Clock& clock, obs::Registry& metrics,
        obs::Logger logger);

  // For a connection without TLS. UNAUTHENTICATED: TLS is required, or the caller's user is
  // unknown. PERMISSION_DENIED: the caller is another Unix user. CANCELLED: the caller has left.
  absl::Status AdmitPlain(int fd);
  absl::Status AdmitStream(net::Service service, net::Socket& socket);
  // `uris` and `name` are those of the caller's certificate. gRPC does not tell its address here.
  absl::Status AdmitCall(std::string_view method, const std::vector<std::string>& uris,
                         std::string_view name);
  void NoteFailedHandshake(const std::string& host, const absl::Status& why);

 private:
  absl::Status AdmitOwnUser(int fd);
  absl::Status Refuse(obs::Counter& counter, std::string_view peer, absl::Status why);

  const tls::Policy tls_;
  const bool own_user_only_;
  const Clock& clock_;
  obs::LimitedLog log_;
  obs::Counter& plain_;
  obs::Counter& handshakes_;
  obs::Counter& roles_;
  obs::Counter& users_;
};

}  // namespace kdb::rpc
