// A root and an intermediate CA for tests.
#pragma once

#include <cstdint>
#include <string>

#include "pkg/base/check.h"
#include "pkg/testing/tls/test_authority.h"
#include "pkg/tls/openssl.h"

namespace kdb::testing {

// Returns the subject's certificate as `issuer` would sign it, with another expiry.
inline std::string Reissued(const tls::KeyPair& subject, const tls::KeyPair& issuer,
                            int64_t not_after) {
  const auto own = tls::ParseCertificates(subject.certificate);
  const auto above = tls::ParseCertificates(issuer.certificate);
  X509* certificate = own->front().get();
  KDB_CHECK(X509_set_issuer_name(certificate, X509_get_subject_name(above->front().get())) == 1 &&
            ASN1_TIME_set(X509_getm_notAfter(certificate), not_after) != nullptr &&
            X509_sign(certificate, tls::ParseKey(issuer.key)->get(), EVP_sha256()) > 0);
  return tls::ToPem(*certificate);
}

struct TestChain {
  // tls.crt has the certificate and the intermediate, and ca.crt has only the intermediate.
  tls::Pem Issue(tls::Role role, int64_t intermediate_expiry) const {
    const tls::Request request{
        .name = "leaf", .uris = {tls::Identity{"test", role}.Uri()}, .hosts = {"127.0.0.1"}};
    const tls::KeyPair leaf = tls::Issue(middle, request, now).value();
    const std::string intermediate = Reissued(middle, root, intermediate_expiry);
    return {leaf.certificate + intermediate, leaf.key, intermediate};
  }

  const int64_t now = TestAuthority::Now();
  const tls::KeyPair root = tls::NewAuthority("root", now).value();
  const tls::KeyPair middle = tls::NewAuthority("middle", now).value();
};

}  // namespace kdb::testing
