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
  // `clock` and `metrics` outlive it.
  Guard(tls::Policy tls, const Clock& clock, obs::Registry& metrics, obs::Logger logger);

  // For a connection without TLS. Returns UNAUTHENTICATED if TLS is required.
  absl::Status AdmitPlain(int fd);
  absl::Status AdmitStream(net::Service service, net::Socket& socket);
  // `uris` and `name` are those of the caller's certificate. gRPC does not tell its address here.
  absl::Status AdmitCall(std::string_view method, const std::vector<std::string>& uris,
                         std::string_view name);
  void NoteFailedHandshake(const std::string& host, const absl::Status& why);

 private:
  absl::Status Refuse(obs::Counter& counter, std::string_view peer, absl::Status why);

  const tls::Policy tls_;
  const Clock& clock_;
  obs::LimitedLog log_;
  obs::Counter& plain_;
  obs::Counter& handshakes_;
  obs::Counter& roles_;
};

}  // namespace kdb::rpc
