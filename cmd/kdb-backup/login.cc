#include "cmd/kdb-backup/login.h"

#include <fmt/format.h>

#include "pkg/base/host_port.h"
#include "pkg/base/status.h"
#include "pkg/client/connection.h"

namespace kdb {

absl::StatusOr<std::string> AddressOf(std::string_view flag, const std::string& text) {
  // The message leaves out the text, which may have a password.
  if (text.find_first_of("/@") != std::string::npos) {
    return absl::InvalidArgumentError(fmt::format(
        "{0} takes host:port, not a URL; use {0}-user, {0}-password and {0}-tls", flag));
  }
  const bool has_port = text.find(':') != std::string::npos && !text.ends_with(']');
  std::string address = has_port ? text : text + ":6379";
  if (const absl::Status valid = CheckPeerAddress(address); !valid.ok()) {
    return absl::InvalidArgumentError(fmt::format("{}: {}", flag, std::string(valid.message())));
  }
  return address;
}

absl::StatusOr<migrate::compare::Access> AccessOf(const std::string& side, const Login& login,
                                                  std::chrono::seconds timeout) {
  tls::Policy tls;
  if (login.tls || login.tls_files.any()) {
    KDB_ASSIGN_OR_RETURN(tls, tls::LoadClient(login.tls_files, SystemClock().WallMillis() / 1000));
  }
  return migrate::compare::Access{side, login.user, login.password,
                                  [tls, timeout](const std::string& address) {
                                    return client::Connect(address, timeout, tls);
                                  }};
}

}  // namespace kdb
