// Makes certificate authorities and issues certificates, with P-256 keys. Times are seconds since
// the Unix epoch. Certificates are valid from an hour before `now`, because clocks differ.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace kdb::tls {

inline constexpr std::chrono::seconds kBackdate = std::chrono::hours(1);
inline constexpr std::chrono::seconds kAuthorityLifetime = std::chrono::days(3650);
inline constexpr std::chrono::seconds kCertificateLifetime = std::chrono::days(365);

// Both are PEM text.
struct KeyPair {
  std::string certificate;
  std::string key;
};

struct Request {
  std::string name;                     // the subject's common name; cut to 64 bytes
  std::vector<std::string> uris = {};   // see Identity::Uri
  std::vector<std::string> hosts = {};  // DNS names and IP addresses
  std::chrono::seconds lifetime = kCertificateLifetime;
};

// The subject has a random part, so that two authorities in one bundle never share a name.
absl::StatusOr<KeyPair> NewAuthority(const std::string& name, int64_t now,
                                     std::chrono::seconds lifetime = kAuthorityLifetime);

// Issues a certificate for both servers and clients, with a new key. It never outlives the
// authority. Returns INVALID_ARGUMENT for a bad host, or a damaged or expired authority.
absl::StatusOr<KeyPair> Issue(const KeyPair& authority, const Request& request, int64_t now);

}  // namespace kdb::tls
