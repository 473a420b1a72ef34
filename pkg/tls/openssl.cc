#include "pkg/tls/openssl.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>
#include <ctime>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "pkg/base/check.h"

namespace kdb::tls {
namespace {

using BioPtr = Owned<BIO, BIO_free>;

// By default OpenSSL frees its state at exit, while gRPC's threads may still make handshakes. Only
// its first use can turn that off, so this runs before main in each program that links this file.
[[gnu::constructor]] void KeepOpenSslAtExit() {
  KDB_CHECK(OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr) == 1);
}

BioPtr ReaderOf(std::string_view pem) {
  const std::string text =
      absl::StrReplaceAll(absl::string_view(pem.data(), pem.size()),
                          {{"\xEF\xBB\xBF", ""}, {"-----BEGIN ", "\n-----BEGIN "}});
  BioPtr bio(BIO_new(BIO_s_mem()));
  KDB_CHECK(bio != nullptr &&
            BIO_write(bio.get(), text.data(), static_cast<int>(text.size())) >= 0);
  BIO_set_mem_eof_return(bio.get(), 0);
  return bio;
}

template <typename Print>
std::string Printed(Print print) {
  const BioPtr bio(BIO_new(BIO_s_mem()));
  KDB_CHECK(bio != nullptr && print(bio.get()), "{}", TakeError());
  char* data = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(bio.get(), &data));
  return size == 0 ? std::string() : std::string(data, size);
}

// Without it OpenSSL would ask for a passphrase on the terminal.
int NoPassphrase(char*, int, int, void*) { return -1; }

std::string BytesOf(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
          static_cast<size_t>(ASN1_STRING_length(text))};
}

std::string FormatIp(const std::string& bytes) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (bytes.size() == sizeof(in_addr) || bytes.size() == sizeof(in6_addr)) {
    inet_ntop(bytes.size() == sizeof(in_addr) ? AF_INET : AF_INET6, bytes.data(), text.data(),
              text.size());
  }
  return text.data();
}

std::vector<std::string> AlternativeNames(const X509& certificate, bool uris) {
  const Owned<GENERAL_NAMES, GENERAL_NAMES_free> all(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> names;
  for (int i = 0; i < sk_GENERAL_NAME_num(all.get()); ++i) {
    const GENERAL_NAME& name = *sk_GENERAL_NAME_value(all.get(), i);
    if (name.type == (uris ? GEN_URI : GEN_DNS)) names.push_back(BytesOf(name.d.ia5));
    if (!uris && name.type == GEN_IPADD) names.push_back(FormatIp(BytesOf(name.d.ip)));
  }
  return names;
}

int64_t SecondsOf(const ASN1_TIME* time) {
  tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

}  // namespace

std::string TakeError() {
  const char* reason = ERR_reason_error_string(ERR_get_error());
  ERR_clear_error();
  return reason == nullptr ? "unknown error" : reason;
}

absl::StatusOr<std::vector<X509Ptr>> ParseCertificates(std::string_view pem) {
  ERR_clear_error();
  const BioPtr bio = ReaderOf(pem);
  std::vector<X509Ptr> certificates;
  while (X509* next = PEM_read_bio_X509(bio.get(), nullptr, NoPassphrase, nullptr)) {
    certificates.emplace_back(next);
  }
  const bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  const std::string reason = TakeError();
  if (!at_end) {
    return absl::InvalidArgumentError(
        fmt::format("certificate {} is damaged: {}", certificates.size() + 1, reason));
  }
  if (certificates.empty()) {
    return absl::InvalidArgumentError(
        "has no certificate in PEM format (a line -----BEGIN CERTIFICATE-----)");
  }
  return certificates;
}

absl::StatusOr<KeyPtr> ParseKey(std::string_view pem) {
  KeyPtr key(PEM_read_bio_PrivateKey(ReaderOf(pem).get(), nullptr, NoPassphrase, nullptr));
  ERR_clear_error();
  if (key != nullptr) return key;
  return absl::InvalidArgumentError(
      absl::StrContains(absl::string_view(pem.data(), pem.size()), "ENCRYPTED")
          ? "the key is encrypted; save it without a passphrase"
          : "has no intact private key in PEM format");
}

std::string ToPem(const X509& certificate) {
  return Printed([&](BIO* bio) { return PEM_write_bio_X509(bio, &certificate) == 1; });
}

std::string ToPem(const EVP_PKEY& key) {
  return Printed([&](BIO* bio) {
    return PEM_write_bio_PrivateKey(bio, &key, nullptr, nullptr, 0, nullptr, nullptr) == 1;
  });
}

std::string ToTrustedPem(X509& certificate) {
  return Printed([&](BIO* bio) {
    return X509_add1_trust_object(&certificate, OBJ_nid2obj(NID_server_auth)) == 1 &&
           X509_add1_trust_object(&certificate, OBJ_nid2obj(NID_client_auth)) == 1 &&
           PEM_write_bio_X509_AUX(bio, &certificate) == 1;
  });
}

std::vector<std::string> UrisOf(const X509& certificate) {
  return AlternativeNames(certificate, /*uris=*/true);
}

CertificateInfo Describe(const X509& certificate) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  KDB_CHECK(X509_digest(&certificate, EVP_sha256(), digest.data(), &size) == 1, "{}", TakeError());
  auto subject = [&](BIO* bio) {
    // A name that cannot be printed stays empty.
    X509_NAME_print_ex(bio, X509_get_subject_name(&certificate), 0, XN_FLAG_RFC2253);
    return true;
  };
  return {.subject = Printed(subject),
          .fingerprint = absl::BytesToHexString({reinterpret_cast<char*>(digest.data()), size}),
          .uris = UrisOf(certificate),
          .hosts = AlternativeNames(certificate, /*uris=*/false),
          .not_before = SecondsOf(X509_get0_notBefore(&certificate)),
          .not_after = SecondsOf(X509_get0_notAfter(&certificate)),
          .pem = ToPem(certificate)};
}

absl::StatusOr<std::vector<CertificateInfo>> VerifyChain(X509_STORE& roots, X509& leaf,
                                                         STACK_OF(X509) * intermediates,
                                                         int purpose, int64_t now) {
  const Owned<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
  KDB_CHECK(check != nullptr &&
            X509_STORE_CTX_init(check.get(), &roots, &leaf, intermediates) == 1);
  X509_STORE_CTX_set_purpose(check.get(), purpose);
  if (now == 0) {
    X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
  } else {
    X509_STORE_CTX_set_time(check.get(), 0, now);
  }
  const bool valid = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  if (!valid) {
    return absl::UnauthenticatedError(
        X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())));
  }
  std::vector<CertificateInfo> chain;
  const STACK_OF(X509)* found = X509_STORE_CTX_get0_chain(check.get());
  for (int i = 0; i < sk_X509_num(found); ++i) chain.push_back(Describe(*sk_X509_value(found, i)));
  return chain;
}

}  // namespace kdb::tls
