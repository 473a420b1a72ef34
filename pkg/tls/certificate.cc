#include "pkg/tls/certificate.h"

#include "absl/time/time.h"
#include "pkg/base/status.h"
#include "pkg/tls/openssl.h"

namespace kdb::tls {

absl::StatusOr<std::vector<CertificateInfo>> DescribeCertificates(std::string_view pem) {
  KDB_ASSIGN_OR_RETURN(const std::vector<X509Ptr> certificates, ParseCertificates(pem));
  std::vector<CertificateInfo> all;
  for (const X509Ptr& certificate : certificates) all.push_back(Describe(*certificate));
  return all;
}

std::string FormatTime(int64_t seconds) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(seconds),
                          absl::UTCTimeZone());
}

}  // namespace kdb::tls
