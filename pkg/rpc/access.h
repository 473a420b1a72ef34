// Which roles may use which gRPC method and which stream. The security reference lists them.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "absl/status/status.h"
#include "pkg/net/frame.h"
#include "pkg/tls/role.h"

namespace kdb::rpc {

struct Rule {
  std::string_view name;  // a gRPC method's path, or a stream's name
  uint8_t roles = 0;
  bool audited = false;  // it changes the cluster, so every call is logged
};

std::span<const Rule> MethodRules();
// Returns null for a method without a rule.
const Rule* FindRule(std::string_view method);
const Rule& RuleOf(net::Service service);

// Returns PERMISSION_DENIED with both roles. Nobody may use a method without a rule.
absl::Status CheckAccess(const Rule* rule, tls::Role caller, tls::Role server);

}  // namespace kdb::rpc
