#include "pkg/tls/role.h"

#include <fmt/format.h>

#include <algorithm>

#include "absl/strings/ascii.h"

namespace kdb::tls {
namespace {

constexpr std::string_view kScheme = "kdb://";
constexpr size_t kMaxDomainBytes = 253;

}  // namespace

std::string_view NameOf(Role role) {
  constexpr std::array<std::string_view, kRoles.size()> kNames{"kv", "meta", "proxy", "admin",
                                                               "backup"};
  return kNames[static_cast<size_t>(role)];
}

std::string Identity::Uri() const { return fmt::format("{}{}/{}", kScheme, domain, NameOf(role)); }

absl::Status CheckDomain(const std::string& domain) {
  auto allowed = [](unsigned char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '.' || c == '-';
  };
  if (!domain.empty() && domain.size() <= kMaxDomainBytes &&
      std::all_of(domain.begin(), domain.end(), allowed)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(fmt::format(
      "a domain has 1 to {} lower-case letters, digits, dots and hyphens", kMaxDomainBytes));
}

absl::StatusOr<Identity> IdentityOf(const std::vector<std::string>& uris) {
  auto ours = [](const std::string& uri) { return uri.starts_with(kScheme); };
  if (const auto count = std::count_if(uris.begin(), uris.end(), ours); count != 1) {
    return absl::PermissionDeniedError(
        fmt::format("the certificate names {}: it needs one URI of the form kdb://DOMAIN/ROLE",
                    count == 0 ? "no role" : "several roles"));
  }
  const std::string& uri = *std::find_if(uris.begin(), uris.end(), ours);
  const std::string domain = uri.substr(kScheme.size(), uri.rfind('/') - kScheme.size());
  for (const Role role : kRoles) {
    Identity identity{domain, role};
    if (CheckDomain(domain).ok() && identity.Uri() == uri) return identity;
  }
  return absl::PermissionDeniedError(
      "the certificate's URI is not kdb://DOMAIN/ROLE with a domain in lower case and the role "
      "kv, meta, proxy, admin or backup");
}

}  // namespace kdb::tls
