// Intermediate CAs, and the expiry of whole chains. Times are seconds since the Unix epoch.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "pkg/tls/certificate.h"
#include "pkg/tls/context.h"

namespace kdb::tls {

// Returns the CAs above the own certificate, lowest first. Between servers they end with the
// trusted one. Otherwise they are the intermediates in tls.crt that lead on from the own
// certificate; if one has several copies, the best one counts.
std::vector<CertificateInfo> IssuersOf(const Context& context, int64_t now);

// Returns when to warn of a certificate's expiry: 30 days before it, or a quarter of its life if
// that is less. Issuers of short certificates renew them with a third left.
int64_t RenewalDue(const CertificateInfo& certificate);

// Returns the authorities for gRPC, which trusts an intermediate only if the PEM text says so.
std::string MarkedAuthorities(const Context& context);

}  // namespace kdb::tls
