// spec.tls of a KDBCluster, and the TLS that its pods run with.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "operator/kube/api.h"

namespace kdb::api {

// The servers' setting `tls`. Servers work together if they are at most one step apart.
enum class TlsStep { kOff, kAccept, kDial, kRequire };
enum class ClientTls { kDisabled, kOptional, kRequired };

// The roles that have a certificate. The operator uses "admin".
inline constexpr const char* kTlsRoles[] = {"meta", "kv", "proxy", "admin"};
// Only a cluster with spec.backup has this one, and its servers work without it.
inline constexpr char kBackupRole[] = "backup";

struct Tls {
  std::optional<bool> cluster;       // nothing: never set, so the default from bootstrap applies
  std::optional<ClientTls> clients;  // the same
  std::vector<std::string> hosts;    // more names for the certificate that clients see
  int64_t ca_generation = 0;         // a higher one replaces the operator's CA
  std::chrono::seconds client_overlap{0};

  // The user's Secrets. Without them, the operator's CA issues the certificates.
  std::map<std::string, std::string> role_secrets;  // for all roles or none
  std::string trust_secret;                         // empty: the ca.crt of the roles' Secrets
  std::string backup_secret;
  std::string clients_secret;
  std::string client_ca_secret;  // empty: clients need no certificate

  // For status.declaredTLS: the last explicit values of the fields that turn TLS on or off.
  kube::Json declared;
  std::vector<std::string> kept_fields;  // the fields of `declared` that the spec omits
};

struct PodTls {
  TlsStep step = TlsStep::kOff;
  ClientTls clients = ClientTls::kDisabled;
  bool client_certificates = false;  // proxies demand them

  bool Dials() const { return step >= TlsStep::kDial; }
  bool ServesClients() const { return clients != ClientTls::kDisabled; }
  friend bool operator==(const PodTls&, const PodTls&) = default;
};

}  // namespace kdb::api
