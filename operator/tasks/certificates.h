// Decides what the Secret NAME-certificates holds. Pods mount that Secret only, whether the
// certificates come from the operator's CA or from the user, so they never see a bad file.
//
// A change of the CA goes through three steps. Each ends when all pods have loaded its files:
//   Trusting   ca.crt has the old and the new CA
//   Reissuing  the certificates are from the new CA
//   Dropping   ca.crt has only the new CA
// The step is written with the files, in one Secret, so the operator may end at any time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "operator/api/cluster.h"
#include "operator/resources/tls.h"
#include "operator/tasks/database.h"
#include "pkg/tls/authority.h"
#include "pkg/tls/context.h"

namespace kdb::tasks {

// The state of a rotation in which the proxies keep a certificate from the previous CA.
inline constexpr char kWaitingForClients[] = "WaitingForClients";

// Where new certificates come from. Times are Unix times in seconds.
struct CertificateSource {
  // The parts that are in use, and whose inputs are valid.
  bool servers = false;
  bool clients = false;

  tls::KeyPair authority = {};  // issues all that the user does not give
  int64_t authority_since_s = 0;

  std::string trust = {};                      // the CAs that servers should trust in the end
  std::map<std::string, tls::Pem> given = {};  // the user's, by role, or "clients"
  std::optional<std::string> clients_trust = {};
  std::string backup_problem = {};  // why the user's Secrets give no certificate for backups
};

// The content of the Secret, and what follows from it.
struct Certificates {
  resources::Files files = {};
  std::map<std::string, LoadedCertificates> expected = {};  // in pods, by role
  std::string rotation = {};                                // a step, WaitingForClients, or empty
  bool waits_for_pods = false;
  int64_t expires_s = 0;       // 0: nothing is in use
  int64_t due_s = 0;           // the first tls::RenewalDue
  std::string due_first = {};  // names that certificate and its expiry
  std::string warning = {};
};

// These return empty text for missing files.
std::string FileOf(const resources::Files& files, const std::string& name);
tls::Pem PemOf(const resources::Files& files, const std::string& role);

tls::Expectation ExpectationOf(const api::Cluster& cluster, const std::string& role);

// Repairs and renews `files`, and makes at most one step of a rotation. `loaded`: all pods have
// loaded the files as they are now.
absl::Status UpdateCertificates(const api::Cluster& cluster, const CertificateSource& source,
                                int64_t now_s, bool loaded, resources::Files* files);

// Returns the first of spec.tls.hosts that the clients' certificate covers, if it lacks the
// Service's name, as a public CA's does. Otherwise it returns empty text.
std::string OtherTlsHost(const api::Cluster& cluster, const resources::Files& files);

// Only the certificates that `in_use` needs count.
Certificates DescribeFiles(const api::Cluster& cluster, resources::Files files,
                           const api::PodTls& in_use, int64_t now_s);

}  // namespace kdb::tasks
