// Finds the admin ports of servers, and reads their pages.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace kdb::ctl {

// The admin address of a kv or meta server that listens on `address`. The catalog does not have
// it, so it is known only for servers on the default ports and for the operator's pods.
std::optional<std::string> DefaultAdminAddress(const std::string& address);

// One "ip:port" for each address of the host in "host:port"; only IPv4 ones if it has any.
// UNAVAILABLE: the name does not resolve.
absl::StatusOr<std::vector<std::string>> AllAddressesOf(const std::string& address);

struct AdminPage {
  int code = 0;  // HTTP status
  std::string body;
};

// GET http://address/path, never through an HTTP proxy. UNAVAILABLE: no complete answer came in
// time, or it is larger than 16 MiB. Thread-safe.
absl::StatusOr<AdminPage> ReadAdminPage(const std::string& address, const std::string& path,
                                        std::chrono::milliseconds timeout);

// The series of kdb_setting_info in a page of metrics, as lines of `name: "value"`.
std::string SettingsIn(const std::string& metrics);
// The version in kdb_build_info, or "unknown".
std::string VersionIn(const std::string& metrics);

}  // namespace kdb::ctl
