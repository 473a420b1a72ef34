#include "pkg/tls/context.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/tls/chain.h"
#include "pkg/tls/openssl.h"
#include "pkg/tls/stream.h"

namespace kdb::tls {
namespace {

// The cheapest come first. OpenSSL would also pay for finite fields, at many times the cost.
constexpr char kGroups[] = "X25519:P-256:P-384:P-521";
constexpr char kCiphers13[] =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr char kCiphers12[] = "ECDHE+AESGCM:ECDHE+CHACHA20";
constexpr size_t kClusterReadBytes = 64 << 10;

absl::Status BadFile(std::string_view file, std::string_view why) {
  return absl::InvalidArgumentError(fmt::format("{}: {}", file, why));
}

absl::Status CheckDates(const CertificateInfo& certificate, int64_t now,
                        const std::string& subject = "") {
  if (now >= certificate.not_after) {
    return BadFile(kCertificateFile, subject + "expired on " + FormatTime(certificate.not_after));
  }
  if (now < certificate.not_before) {
    return BadFile(kCertificateFile, fmt::format("{}is not valid before {}; is the clock right?",
                                                 subject, FormatTime(certificate.not_before)));
  }
  return absl::OkStatus();
}

}  // namespace

Context::Context(Use use) : use_(use), native_(SSL_CTX_new(TLS_method())) {
  KDB_CHECK(native_ != nullptr, "{}", TakeError());
  const bool cluster = use == Use::kCluster;
  KDB_CHECK(
      SSL_CTX_set_min_proto_version(native_, cluster ? TLS1_3_VERSION : TLS1_2_VERSION) == 1 &&
          SSL_CTX_set1_groups_list(native_, kGroups) == 1 &&
          SSL_CTX_set_ciphersuites(native_, kCiphers13) == 1 &&
          SSL_CTX_set_cipher_list(native_, kCiphers12) == 1,
      "{}", TakeError());
  // Our protocols frame their messages, so a missing close_notify cannot truncate one unnoticed.
  SSL_CTX_set_options(native_, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET |
                                   SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_CIPHER_SERVER_PREFERENCE);
  // Sessions are never resumed: every connection is verified with the current authorities.
  SSL_CTX_set_num_tickets(native_, 0);
  SSL_CTX_set_session_cache_mode(native_, SSL_SESS_CACHE_OFF);
  // Otherwise OpenSSL builds and verifies the own chain in every handshake.
  SSL_CTX_set_mode(native_, SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_read_ahead(native_, 1);
  if (cluster) {
    SSL_CTX_set_default_read_buffer_len(native_, kClusterReadBytes);
  } else {
    SSL_CTX_set_mode(native_, SSL_MODE_RELEASE_BUFFERS);  // most clients are idle
  }
  SSL_CTX_set_alpn_select_cb(native_, Stream::SelectProtocol, nullptr);
}

Context::~Context() { SSL_CTX_free(native_); }

absl::StatusOr<std::shared_ptr<const Context>> Context::Load(const Pem& pem,
                                                             const Expectation& expected,
                                                             int64_t now) {
  std::shared_ptr<Context> context(new Context(expected.use));
  const bool dials = expected.use == Use::kDialing;
  if (!dials || !pem.certificate.empty() || !pem.key.empty()) {
    KDB_RETURN_IF_ERROR(context->SetOwn(pem, now));
  }
  const bool has_authorities = expected.use == Use::kCluster || !pem.authorities.empty();
  if (has_authorities) {
    KDB_RETURN_IF_ERROR(context->SetAuthorities(pem.authorities, now));
  } else if (dials && SSL_CTX_set_default_verify_paths(context->native_) != 1) {
    return BadFile("the system's CAs", TakeError());
  }
  if (has_authorities || dials) {
    SSL_CTX_set_verify(context->native_, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                       nullptr);
  }
  if (expected.use == Use::kCluster) KDB_RETURN_IF_ERROR(context->CheckMembership(expected, now));
  return context;
}

absl::Status Context::SetOwn(const Pem& pem, int64_t now) {
  const auto chain = ParseCertificates(pem.certificate);
  if (!chain.ok()) return WithContext(kCertificateFile, chain.status());
  const auto key = ParseKey(pem.key);
  if (!key.ok()) return WithContext(kKeyFile, key.status());
  X509* leaf = chain->front().get();
  if (X509_check_private_key(leaf, key->get()) != 1) {
    ERR_clear_error();
    return BadFile(kKeyFile, "does not belong to the first certificate in tls.crt");
  }
  own_ = Describe(*leaf);
  KDB_RETURN_IF_ERROR(CheckDates(own_, now));
  if (SSL_CTX_use_certificate(native_, leaf) != 1) return BadFile(kCertificateFile, TakeError());
  if (SSL_CTX_use_PrivateKey(native_, key->get()) != 1) return BadFile(kKeyFile, TakeError());
  pem_.key = ToPem(**key);
  for (const X509Ptr& certificate : *chain) {
    pem_.certificate += ToPem(*certificate);
    if (certificate.get() != leaf && SSL_CTX_add1_chain_cert(native_, certificate.get()) != 1) {
      return BadFile(kCertificateFile, TakeError());
    }
  }
  if (use_ != Use::kClients) return absl::OkStatus();
  // Clients need the first intermediate. A higher one may be a cross-certificate that they skip.
  const std::vector<CertificateInfo> issuers = IssuersOf(*this, now);
  if (issuers.empty()) return absl::OkStatus();
  return CheckDates(issuers[0], now, fmt::format("the intermediate {} ", issuers[0].subject));
}

absl::Status Context::SetAuthorities(const std::string& pem, int64_t now) {
  const auto bundle = ParseCertificates(pem);
  if (!bundle.ok()) return WithContext(kAuthoritiesFile, bundle.status());
  // An intermediate is trusted without its root.
  KDB_CHECK(X509_STORE_set_flags(SSL_CTX_get_cert_store(native_), X509_V_FLAG_PARTIAL_CHAIN) == 1);
  for (const X509Ptr& certificate : *bundle) {
    // Java and Go pick their client certificate by the list of names.
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(native_), certificate.get()) != 1 ||
        (use_ == Use::kClients && SSL_CTX_add_client_CA(native_, certificate.get()) != 1)) {
      return BadFile(kAuthoritiesFile, TakeError());
    }
    const CertificateInfo& info = authorities_.emplace_back(Describe(*certificate));
    pem_.authorities += info.pem;
    if (info.not_after > now && (authority_expiry_ == 0 || info.not_after < authority_expiry_)) {
      authority_expiry_ = info.not_after;
    }
  }
  if (authority_expiry_ != 0) return absl::OkStatus();
  return BadFile(kAuthoritiesFile, "expired on " + FormatTime(authorities_.back().not_after));
}

// All servers share one bundle, so peers would refuse a certificate that fails here.
absl::Status Context::CheckMembership(const Expectation& expected, int64_t now) {
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(native_, &intermediates);
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    const auto chain = VerifyChain(*SSL_CTX_get_cert_store(native_),
                                   *SSL_CTX_get0_certificate(native_), intermediates, purpose, now);
    if (!chain.ok()) {
      return BadFile(kCertificateFile,
                     fmt::format("is not valid for {} auth under the CAs in ca.crt: {}",
                                 purpose == X509_PURPOSE_SSL_SERVER ? "server" : "client",
                                 std::string(chain.status().message())));
    }
    authority_expiry_ = chain->back().not_after;
    for (size_t i = 1; i < chain->size(); ++i) {
      authority_expiry_ = std::min(authority_expiry_, (*chain)[i].not_after);
    }
  }
  absl::StatusOr<Identity> identity = IdentityOf(own_.uris);
  if (!identity.ok()) return BadFile(kCertificateFile, std::string(identity.status().message()));
  identity_ = *std::move(identity);
  const Identity wanted{expected.domain.empty() ? identity_.domain : expected.domain,
                        expected.role.value_or(identity_.role)};
  if (wanted.Uri() == identity_.Uri()) return absl::OkStatus();
  return BadFile(kCertificateFile,
                 fmt::format("names {}, but this program needs {}", identity_.Uri(), wanted.Uri()));
}

absl::StatusOr<Role> Context::RoleOf(const std::vector<std::string>& uris) const {
  KDB_ASSIGN_OR_RETURN(const Identity peer, IdentityOf(uris));
  if (peer.domain == identity_.domain) return peer.role;
  return absl::PermissionDeniedError(
      fmt::format("{} belongs to a domain other than {}", peer.Uri(), identity_.Uri()));
}

}  // namespace kdb::tls
