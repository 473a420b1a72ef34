// Roles in a cluster. A certificate names one, as the URI kdb://DOMAIN/ROLE.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace kdb::tls {

enum class Role : uint8_t { kKv, kMeta, kProxy, kAdmin, kBackup };
inline constexpr std::array kRoles{Role::kKv, Role::kMeta, Role::kProxy, Role::kAdmin,
                                   Role::kBackup};

// Returns "kv", "meta", "proxy", "admin" or "backup".
std::string_view NameOf(Role role);

struct Identity {
  std::string domain;
  Role role = Role::kAdmin;

  std::string Uri() const;
};

// A domain has 1 to 253 lower-case letters, digits, dots and hyphens.
absl::Status CheckDomain(const std::string& domain);

// Reads a certificate's URIs. Returns PERMISSION_DENIED unless exactly one names a role.
absl::StatusOr<Identity> IdentityOf(const std::vector<std::string>& uris);

}  // namespace kdb::tls
