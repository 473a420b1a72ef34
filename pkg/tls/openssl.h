// Owning pointers and conversions for OpenSSL's types. Only this package includes it.
#pragma once

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/tls/certificate.h"

namespace kdb::tls {

template <auto Free>
struct Deleter {
  template <typename T>
  void operator()(T* object) const {
    Free(object);
  }
};
template <typename T, auto Free>
using Owned = std::unique_ptr<T, Deleter<Free>>;
using X509Ptr = Owned<X509, X509_free>;
using KeyPtr = Owned<EVP_PKEY, EVP_PKEY_free>;

// Returns the reason of this thread's first OpenSSL error, and clears all of them.
std::string TakeError();

// Both accept CRLF, byte-order marks, and files that were joined without a line break. Errors are
// INVALID_ARGUMENT, and never quote the input.
absl::StatusOr<std::vector<X509Ptr>> ParseCertificates(std::string_view pem);
absl::StatusOr<KeyPtr> ParseKey(std::string_view pem);

std::string ToPem(const X509& certificate);
std::string ToPem(const EVP_PKEY& key);
// Marks the certificate as trusted for servers and clients, and returns it in OpenSSL's own form.
std::string ToTrustedPem(X509& certificate);

std::vector<std::string> UrisOf(const X509& certificate);
CertificateInfo Describe(const X509& certificate);

// Verifies `leaf` for `purpose`, such as X509_PURPOSE_SSL_SERVER, at time `now`; 0 ignores dates.
// Returns the chain from the leaf to a trusted CA, or UNAUTHENTICATED with OpenSSL's reason.
absl::StatusOr<std::vector<CertificateInfo>> VerifyChain(X509_STORE& roots, X509& leaf,
                                                         STACK_OF(X509) * intermediates,
                                                         int purpose, int64_t now);

}  // namespace kdb::tls
