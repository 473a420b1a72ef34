// The facts of X.509 certificates. Times are seconds since the Unix epoch.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace kdb::tls {

struct CertificateInfo {
  std::string subject;      // as in RFC 2253, with control characters escaped
  std::string fingerprint;  // SHA-256, as 64 hex digits
  std::vector<std::string> uris;
  std::vector<std::string> hosts;  // DNS names and IP addresses
  int64_t not_before = 0;
  int64_t not_after = 0;
  std::string pem;  // this certificate alone
};

// Describes all certificates in `pem`, in order. Returns INVALID_ARGUMENT if there is none, or if
// one is damaged.
absl::StatusOr<std::vector<CertificateInfo>> DescribeCertificates(std::string_view pem);

// Formats a time as in RFC 3339, in UTC.
std::string FormatTime(int64_t seconds);

}  // namespace kdb::tls
