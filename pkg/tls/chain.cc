#include "pkg/tls/chain.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/tls/openssl.h"

namespace kdb::tls {
namespace {

bool IsRoot(X509& certificate) {
  return X509_self_signed(&certificate, /*verify_signature=*/0) == 1;
}

// Roots are left out: a peer uses its own copy.
std::vector<CertificateInfo> SentIssuers(X509* leaf, STACK_OF(X509) * sent, int64_t now) {
  std::vector<X509*> unused;
  for (int i = 0; i < sk_X509_num(sent); ++i) unused.push_back(sk_X509_value(sent, i));
  const auto rank = [now](X509* certificate) {
    const CertificateInfo info = Describe(*certificate);
    return std::pair(info.not_before <= now && now < info.not_after, info.not_after);
  };
  std::vector<CertificateInfo> issuers;
  for (X509* below = leaf; !unused.empty();) {
    X509* best = nullptr;
    for (X509* candidate : unused) {
      if (X509_check_issued(candidate, below) != X509_V_OK) continue;
      if (IsRoot(*candidate)) return issuers;
      if (best == nullptr || rank(candidate) > rank(best)) best = candidate;
    }
    if (best == nullptr) break;
    issuers.push_back(Describe(*best));
    std::erase(unused, best);
    below = best;
  }
  return issuers;
}

}  // namespace

std::vector<CertificateInfo> IssuersOf(const Context& context, int64_t now) {
  X509* leaf = SSL_CTX_get0_certificate(context.native());
  if (leaf == nullptr) return {};
  STACK_OF(X509)* sent = nullptr;
  SSL_CTX_get0_chain_certs(context.native(), &sent);
  if (context.use() != Use::kCluster) return SentIssuers(leaf, sent, now);
  auto chain = VerifyChain(*SSL_CTX_get_cert_store(context.native()), *leaf, sent,
                           X509_PURPOSE_SSL_SERVER, now);
  if (!chain.ok()) return SentIssuers(leaf, sent, now);  // it has expired since it was loaded
  chain->erase(chain->begin());
  return *std::move(chain);
}

int64_t RenewalDue(const CertificateInfo& certificate) {
  constexpr int64_t kLongestNotice = int64_t{30} * 24 * 3600;
  const int64_t life = certificate.not_after - certificate.not_before;
  return certificate.not_after - std::clamp<int64_t>(life / 4, 0, kLongestNotice);
}

std::string MarkedAuthorities(const Context& context) {
  std::string pem;
  for (const CertificateInfo& authority : context.authorities()) {
    const auto parsed = ParseCertificates(authority.pem);
    KDB_CHECK(parsed.ok());
    X509& certificate = *parsed->front();
    pem += IsRoot(certificate) ? authority.pem : ToTrustedPem(certificate);
  }
  return pem;
}

}  // namespace kdb::tls
