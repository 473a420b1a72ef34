// Turns flags into connection settings for a Redis or a proxy.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "pkg/migrate/compare/server.h"
#include "pkg/tls/files.h"

namespace kdb {

struct Login {
  std::string user;
  std::string password;
  bool tls = false;
  tls::ClientFiles tls_files;
};

// Checks the value of `flag`, and adds Redis's port if it has none.
absl::StatusOr<std::string> AddressOf(std::string_view flag, const std::string& text);
// `timeout` bounds each wait for the server.
absl::StatusOr<migrate::compare::Access> AccessOf(const std::string& side, const Login& login,
                                                  std::chrono::seconds timeout);

}  // namespace kdb
