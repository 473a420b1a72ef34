// A checked set of certificate, key and trusted authorities, ready for connections.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/tls/certificate.h"
#include "pkg/tls/role.h"

struct ssl_ctx_st;

namespace kdb::tls {

// The file names are those of Kubernetes Secrets.
inline constexpr char kCertificateFile[] = "tls.crt";
inline constexpr char kKeyFile[] = "tls.key";
inline constexpr char kAuthoritiesFile[] = "ca.crt";

struct Pem {
  std::string certificate;  // the own one first, then intermediates
  std::string key;
  std::string authorities;

  bool operator==(const Pem&) const = default;
};

enum class Use : uint8_t {
  kCluster,  // mutual TLS between servers: needs authorities and a role
  kClients,  // a proxy's ports for clients: authorities, if any, demand client certificates
  kDialing,  // a client of a proxy: the certificate is optional; no authorities means the system's
};

struct Expectation {
  Use use = Use::kCluster;
  std::optional<Role> role = {};  // none: any
  std::string domain = {};        // empty: any
};

// Immutable. Shared by the connections that were made with it.
class Context {
 public:
  // `now` is in seconds since the Unix epoch. Errors are INVALID_ARGUMENT, and name the file and
  // the cause: damaged, mismatched, expired, of another authority, role or domain.
  static absl::StatusOr<std::shared_ptr<const Context>> Load(const Pem& pem,
                                                             const Expectation& expected,
                                                             int64_t now);
  ~Context();
  Context(const Context&) = delete;
  Context& operator=(const Context&) = delete;

  Use use() const { return use_; }
  // In canonical form, which every TLS library reads.
  const Pem& pem() const { return pem_; }
  const CertificateInfo& own() const { return own_; }
  const std::vector<CertificateInfo>& authorities() const { return authorities_; }
  // When the first authority that is in use expires; 0: there is none.
  int64_t authority_expiry() const { return authority_expiry_; }
  // Only for Use::kCluster.
  const Identity& identity() const { return identity_; }
  // Returns the role of a peer with these URIs, or PERMISSION_DENIED if it has none in this domain.
  absl::StatusOr<Role> RoleOf(const std::vector<std::string>& uris) const;

  ssl_ctx_st* native() const { return native_; }

 private:
  explicit Context(Use use);

  absl::Status SetOwn(const Pem& pem, int64_t now);
  absl::Status SetAuthorities(const std::string& pem, int64_t now);
  absl::Status CheckMembership(const Expectation& expected, int64_t now);

  const Use use_;
  ssl_ctx_st* const native_;
  Pem pem_;
  CertificateInfo own_;
  std::vector<CertificateInfo> authorities_;
  int64_t authority_expiry_ = 0;
  Identity identity_;
};

}  // namespace kdb::tls
