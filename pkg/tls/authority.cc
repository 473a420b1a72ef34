#include "pkg/tls/authority.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/tls/openssl.h"

namespace kdb::tls {
namespace {

constexpr size_t kMaxCommonName = 64;

// Turns the result of an OpenSSL call into a status.
absl::Status Made(bool ok) {
  return ok ? absl::OkStatus() : absl::InternalError("making a certificate: " + TakeError());
}

struct Draft {
  KeyPtr key;
  X509Ptr certificate;
  uint64_t serial = 0;
};

absl::Status AddToSubject(X509& certificate, int field, const std::string& text) {
  const std::string cut = text.substr(0, kMaxCommonName);
  return Made(X509_NAME_add_entry_by_NID(X509_get_subject_name(&certificate), field, MBSTRING_UTF8,
                                         reinterpret_cast<const unsigned char*>(cut.c_str()), -1,
                                         -1, 0) == 1);
}

absl::StatusOr<Draft> NewDraft(const std::string& name, int64_t now, int64_t not_after) {
  Draft draft{KeyPtr(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256")), X509Ptr(X509_new())};
  X509* certificate = draft.certificate.get();
  KDB_RETURN_IF_ERROR(
      Made(draft.key != nullptr && certificate != nullptr &&
           RAND_bytes(reinterpret_cast<unsigned char*>(&draft.serial), sizeof(draft.serial)) == 1 &&
           X509_set_version(certificate, X509_VERSION_3) == 1 &&
           ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), draft.serial | 1) == 1 &&
           ASN1_TIME_set(X509_getm_notBefore(certificate), now - kBackdate.count()) != nullptr &&
           ASN1_TIME_set(X509_getm_notAfter(certificate), not_after) != nullptr &&
           X509_set_pubkey(certificate, draft.key.get()) == 1));
  KDB_RETURN_IF_ERROR(AddToSubject(*certificate, NID_commonName, name));
  return draft;
}

using Extensions = std::initializer_list<std::pair<int, const char*>>;

absl::StatusOr<KeyPair> Sign(const Draft& draft, X509& issuer, EVP_PKEY& issuer_key,
                             Extensions extensions) {
  X509* certificate = draft.certificate.get();
  KDB_RETURN_IF_ERROR(Made(X509_set_issuer_name(certificate, X509_get_subject_name(&issuer)) == 1));
  X509V3_CTX context{};
  X509V3_set_ctx(&context, &issuer, certificate, nullptr, nullptr, 0);
  for (const auto& [id, value] : extensions) {
    const Owned<X509_EXTENSION, X509_EXTENSION_free> extension(
        X509V3_EXT_conf_nid(nullptr, &context, id, value));
    KDB_RETURN_IF_ERROR(
        Made(extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1));
  }
  KDB_RETURN_IF_ERROR(Made(X509_sign(certificate, &issuer_key, EVP_sha256()) > 0));
  return KeyPair{ToPem(*certificate), ToPem(*draft.key)};
}

absl::StatusOr<int> TypeOfHost(const std::string& host) {
  const Owned<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> address(a2i_IPADDRESS(host.c_str()));
  if (address != nullptr) return GEN_IPADD;
  const std::string_view name = std::string_view(host).substr(host.starts_with("*.") ? 2 : 0);
  auto allowed = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
  };
  if (!name.empty() && std::all_of(name.begin(), name.end(), allowed)) return GEN_DNS;
  return absl::InvalidArgumentError(
      fmt::format("\"{}\" is neither a host name nor an IP address; leave out any port or scheme",
                  absl::CHexEscape(host)));
}

// Adds the names one by one: in OpenSSL's text form, a comma in a name would start another name.
absl::Status AddAlternativeNames(X509& certificate, const Request& request) {
  const Owned<GENERAL_NAMES, GENERAL_NAMES_free> names(GENERAL_NAMES_new());
  auto add = [&](int type, const std::string& value) {
    GENERAL_NAME* name = a2i_GENERAL_NAME(nullptr, nullptr, nullptr, type, value.c_str(), 0);
    return Made(name != nullptr && sk_GENERAL_NAME_push(names.get(), name) > 0);
  };
  for (const std::string& uri : request.uris) KDB_RETURN_IF_ERROR(add(GEN_URI, uri));
  for (const std::string& host : request.hosts) {
    KDB_ASSIGN_OR_RETURN(const int type, TypeOfHost(host));
    KDB_RETURN_IF_ERROR(add(type, host));
  }
  if (sk_GENERAL_NAME_num(names.get()) <= 0) return absl::OkStatus();
  return Made(X509_add1_ext_i2d(&certificate, NID_subject_alt_name, names.get(), 0, 0) == 1);
}

}  // namespace

absl::StatusOr<KeyPair> NewAuthority(const std::string& name, int64_t now,
                                     std::chrono::seconds lifetime) {
  KDB_ASSIGN_OR_RETURN(const Draft draft, NewDraft(name, now, now + lifetime.count()));
  KDB_RETURN_IF_ERROR(AddToSubject(*draft.certificate, NID_organizationalUnitName,
                                   fmt::format("{:016x}", draft.serial)));
  return Sign(draft, *draft.certificate, *draft.key,
              {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
               {NID_key_usage, "critical,keyCertSign,cRLSign"},
               {NID_subject_key_identifier, "hash"}});
}

absl::StatusOr<KeyPair> Issue(const KeyPair& authority, const Request& request, int64_t now) {
  const auto issuers = ParseCertificates(authority.certificate);
  if (!issuers.ok()) return WithContext("the CA's certificate", issuers.status());
  const auto key = ParseKey(authority.key);
  if (!key.ok()) return WithContext("the CA's key", key.status());
  X509& issuer = *issuers->front();
  if (X509_check_private_key(&issuer, key->get()) != 1) {
    ERR_clear_error();
    return absl::InvalidArgumentError("the CA's key does not belong to its certificate");
  }
  const int64_t end = Describe(issuer).not_after;
  if (end <= now) return absl::InvalidArgumentError("the CA expired on " + FormatTime(end));
  KDB_ASSIGN_OR_RETURN(const Draft draft,
                       NewDraft(request.name, now, std::min(end, now + request.lifetime.count())));
  KDB_RETURN_IF_ERROR(AddAlternativeNames(*draft.certificate, request));
  return Sign(draft, issuer, **key,
              {{NID_basic_constraints, "critical,CA:FALSE"},
               {NID_key_usage, "critical,digitalSignature"},
               {NID_ext_key_usage, "serverAuth,clientAuth"},
               {NID_subject_key_identifier, "hash"},
               {NID_authority_key_identifier, "keyid"}});
}

}  // namespace kdb::tls
