#include "operator/tasks/certificate_source.h"

#include <fmt/format.h>

#include <cstdlib>
#include <utility>

#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/role/logins.h"

namespace kdb::tasks {
namespace {

using resources::Files;

// Keys of the Secret NAME-authority, beside tls.crt and tls.key.
constexpr char kGenerationFile[] = "generation";
constexpr char kSinceFile[] = "since";

bool NeedsAuthority(const api::Tls& spec, const api::PodTls& in_use) {
  return (in_use.step != api::TlsStep::kOff && spec.role_secrets.empty()) ||
         (in_use.ServesClients() && spec.clients_secret.empty());
}

int64_t NumberIn(const Files& files, const char* name) {
  return std::strtoll(FileOf(files, name).c_str(), nullptr, 10);
}

tls::Pem StandardPem(const Files& files) {
  return {FileOf(files, tls::kCertificateFile), FileOf(files, tls::kKeyFile),
          FileOf(files, tls::kAuthoritiesFile)};
}

// A CA is replaced while it can still issue certificates of full length.
bool AuthorityIsGood(const api::Cluster& cluster, const Files& files, int64_t now_s) {
  const auto context = tls::Context::Load(StandardPem(files), {tls::Use::kClients}, now_s);
  return context.ok() && NumberIn(files, kGenerationFile) >= cluster.tls.ca_generation &&
         (*context)->own().not_after - now_s > 2 * tls::kCertificateLifetime.count();
}

// The old key is not kept: its certificates stay trusted until the rotation has replaced them.
Outcome KeepAuthority(Scope& scope, const kube::Json& secret, CertificateSource* source) {
  const api::Cluster& cluster = scope.cluster;
  const std::string name = resources::AuthorityName(cluster);
  const int64_t now_s = scope.wall_millis / 1000;
  if (!secret.is_null()) {
    if (Outcome outcome = CheckOwner(cluster, kube::kSecret, secret); !outcome.done()) {
      return outcome;
    }
  }
  Files files = resources::FilesOf(secret);
  if (!AuthorityIsGood(cluster, files, now_s)) {
    const auto made = tls::NewAuthority(resources::TlsDomain(cluster), now_s);
    if (!made.ok()) return Retry("CertificateInvalid", made.status());
    files = {{tls::kCertificateFile, made->certificate},
             {tls::kKeyFile, made->key},
             {kGenerationFile, std::to_string(cluster.tls.ca_generation)},
             {kSinceFile, std::to_string(now_s)}};
    resources::Desired desired{kube::kSecret, resources::AuthoritySecret(cluster, files)};
    MarkAsGenerated(cluster, tls::kCertificateFile, &desired.object);
    const auto written = secret.is_null() ? scope.api.Create(desired.kind, desired.object)
                                          : scope.api.Patch(desired.kind, cluster.ns, name,
                                                            {{"data", desired.object["data"]}});
    if (!written.ok()) return Refused(desired, written.status());
  }
  source->authority = {files[tls::kCertificateFile], files[tls::kKeyFile]};
  source->authority_since_s = NumberIn(files, kSinceFile);
  return Done();
}

// cert-manager takes a moment to write the Secrets of a new cluster.
Outcome RequireSecret(const Scope& scope, const Secrets& secrets, const std::string& name) {
  if (!secrets.at(name).is_null()) return Done();
  std::string message = "spec.tls: there is no Secret " + name;
  return scope.cluster.cluster_id.empty()
             ? Wait("SecretMissing", std::move(message), {kube::kSecret, name})
             : LateSecret(std::move(message));
}

Outcome InvalidSecret(const std::string& name, const absl::Status& error) {
  return Fail("CertificateInvalid",
              fmt::format("the Secret {}: {}", name, std::string(error.message())));
}

// Appends the Secret's ca.crt to `trust`.
Outcome ReadTrust(const Scope& scope, const Secrets& secrets, const std::string& name,
                  std::string* trust) {
  if (Outcome outcome = RequireSecret(scope, secrets, name); !outcome.done()) return outcome;
  const auto authorities =
      tls::DescribeCertificates(StandardPem(resources::FilesOf(secrets.at(name))).authorities);
  if (!authorities.ok()) {
    return InvalidSecret(
        name, absl::InvalidArgumentError("ca.crt: " + std::string(authorities.status().message())));
  }
  for (const tls::CertificateInfo& authority : *authorities) *trust += authority.pem;
  return Done();
}

Outcome ReadGiven(const Scope& scope, const Secrets& secrets, const std::string& name,
                  const std::string& owner, CertificateSource* source) {
  if (Outcome outcome = RequireSecret(scope, secrets, name); !outcome.done()) return outcome;
  tls::Pem pem = StandardPem(resources::FilesOf(secrets.at(name)));
  if (owner != resources::kClients) pem.authorities = source->trust;
  const auto context =
      tls::Context::Load(pem, ExpectationOf(scope.cluster, owner), scope.wall_millis / 1000);
  if (!context.ok()) return InvalidSecret(name, context.status());
  source->given[owner] = (*context)->pem();
  return Done();
}

// Only backups need it, so a problem must not stop the renewal of the others.
std::string ReadGivenBackupRole(const Scope& scope, const Secrets& secrets,
                                CertificateSource* source) {
  const std::string& name = scope.cluster.tls.backup_secret;
  if (!name.empty()) return ReadGiven(scope, secrets, name, api::kBackupRole, source).message;
  return fmt::format(
      "backups need a certificate with the URI kdb://{}/backup: name its Secret in "
      "spec.tls.clusterSecrets.backup",
      resources::TlsDomain(scope.cluster));
}

Outcome ReadGivenRoles(const Scope& scope, const Secrets& secrets, CertificateSource* source) {
  const api::Tls& spec = scope.cluster.tls;
  Outcome worst;
  if (!spec.trust_secret.empty()) {
    worst = ReadTrust(scope, secrets, spec.trust_secret, &source->trust);
  } else {
    for (const auto& [role, name] : spec.role_secrets) {
      KeepWorse(ReadTrust(scope, secrets, name, &source->trust), &worst);
    }
  }
  if (!worst.done()) return worst;
  for (const auto& [role, name] : spec.role_secrets) {
    KeepWorse(ReadGiven(scope, secrets, name, role, source), &worst);
  }
  if (scope.cluster.backup) source->backup_problem = ReadGivenBackupRole(scope, secrets, source);
  return worst;
}

}  // namespace

std::vector<std::string> SourceSecrets(const api::Cluster& cluster, const api::PodTls& in_use) {
  const api::Tls& spec = cluster.tls;
  std::vector<std::string> names;
  if (NeedsAuthority(spec, in_use)) names.push_back(resources::AuthorityName(cluster));
  if (in_use.step != api::TlsStep::kOff) {
    for (const auto& [role, name] : spec.role_secrets) names.push_back(name);
    names.push_back(spec.trust_secret);
    if (cluster.backup) names.push_back(spec.backup_secret);
  }
  if (in_use.ServesClients())
    names.insert(names.end(), {spec.clients_secret, spec.client_ca_secret});
  std::erase(names, "");
  return names;
}

Outcome ReadSource(Scope& scope, const api::PodTls& in_use, const Secrets& secrets,
                   CertificateSource* source) {
  const api::Tls& spec = scope.cluster.tls;
  Outcome own;
  if (NeedsAuthority(spec, in_use)) {
    own = KeepAuthority(scope, secrets.at(resources::AuthorityName(scope.cluster)), source);
  }
  Outcome worst;
  if (in_use.step != api::TlsStep::kOff) {
    if (spec.role_secrets.empty()) source->trust = source->authority.certificate;
    worst = spec.role_secrets.empty() ? own : ReadGivenRoles(scope, secrets, source);
    source->servers = worst.done();
  }
  if (!in_use.ServesClients()) return worst;
  const Outcome clients =
      spec.clients_secret.empty()
          ? own
          : ReadGiven(scope, secrets, spec.clients_secret, resources::kClients, source);
  source->clients = clients.done();
  KeepWorse(clients, &worst);
  if (spec.client_ca_secret.empty()) return worst;
  std::string trust;
  const Outcome outcome = ReadTrust(scope, secrets, spec.client_ca_secret, &trust);
  if (outcome.done()) source->clients_trust = std::move(trust);
  KeepWorse(outcome, &worst);
  return worst;
}

}  // namespace kdb::tasks
