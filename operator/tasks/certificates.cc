#include "operator/tasks/certificates.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "pkg/base/status.h"
#include "pkg/tls/chain.h"

namespace kdb::tasks {
namespace {

using resources::Files;
using resources::kClients;
using resources::kClientsCaFile;
using resources::kTrustFile;

constexpr char kRotationFile[] = "rotation";
constexpr char kTrusting[] = "Trusting";
constexpr char kReissuing[] = "Reissuing";
constexpr char kDropping[] = "Dropping";

// What the operator made the clients' certificate from.
constexpr char kClientsRequestFile[] = "clients-request";
constexpr char kClientsRotationFile[] = "clients-rotation";

// The overlap for clients ends early rather than let their certificate come near its expiry.
constexpr int64_t kLatestRenewalSeconds = int64_t{45} * 24 * 3600;

// A damaged file counts as empty, and is replaced.
std::vector<tls::CertificateInfo> CertificatesIn(const std::string& pem) {
  return tls::DescribeCertificates(pem).value_or(std::vector<tls::CertificateInfo>());
}

std::set<std::string> FingerprintsIn(const std::string& pem) {
  std::set<std::string> fingerprints;
  for (const auto& certificate : CertificatesIn(pem)) fingerprints.insert(certificate.fingerprint);
  return fingerprints;
}

// Each certificate once, in an order that does not depend on the input's.
std::string Bundle(const std::string& first, const std::string& second = "") {
  std::map<std::string, std::string> sorted;
  for (const std::string* pem : {&first, &second}) {
    for (const auto& one : CertificatesIn(*pem)) sorted[one.fingerprint] = one.pem;
  }
  std::string bundle;
  for (const auto& [fingerprint, pem] : sorted) bundle += pem;
  return bundle;
}

bool IsHalfSpent(const tls::CertificateInfo& certificate, int64_t now_s) {
  return now_s >= certificate.not_before + (certificate.not_after - certificate.not_before) / 2;
}

// A wildcard stands for one label.
bool CoversHost(const tls::CertificateInfo& certificate, const std::string& host) {
  const size_t dot = host.find('.');
  const std::string wildcard = dot == std::string::npos ? host : "*" + host.substr(dot);
  return std::ranges::any_of(certificate.hosts, [&](const std::string& name) {
    return absl::EqualsIgnoreCase(name, host) || absl::EqualsIgnoreCase(name, wildcard);
  });
}

void SetPair(const std::string& owner, const std::string& certificate, const std::string& key,
             Files* files) {
  (*files)[owner + ".crt"] = certificate;
  (*files)[owner + ".key"] = key;
}

// The role's certificate is the one that the source would give it.
bool IsCurrent(const api::Cluster& cluster, const CertificateSource& source, const Files& files,
               const std::string& role, int64_t now_s) {
  tls::Pem pem = PemOf(files, role);
  if (const auto given = source.given.find(role); given != source.given.end()) {
    return pem.certificate == given->second.certificate && pem.key == given->second.key;
  }
  pem.authorities = source.trust;
  const auto context = tls::Context::Load(pem, ExpectationOf(cluster, role), now_s);
  return context.ok() && !IsHalfSpent((*context)->own(), now_s);
}

absl::Status Replace(const api::Cluster& cluster, const CertificateSource& source,
                     const std::string& role, int64_t now_s, Files* files) {
  if (const auto given = source.given.find(role); given != source.given.end()) {
    SetPair(role, given->second.certificate, given->second.key, files);
    return absl::OkStatus();
  }
  const tls::Request request{
      .name = fmt::format("{} {}", cluster.name, role),
      .uris = {fmt::format("kdb://{}/{}", resources::TlsDomain(cluster), role)}};
  KDB_ASSIGN_OR_RETURN(const tls::KeyPair pair, tls::Issue(source.authority, request, now_s));
  SetPair(role, pair.certificate, pair.key, files);
  return absl::OkStatus();
}

std::vector<std::string> RolesWith(bool backup) {
  std::vector<std::string> roles(std::begin(api::kTlsRoles), std::end(api::kTlsRoles));
  if (backup) roles.emplace_back(api::kBackupRole);
  return roles;
}

absl::Status UpdateServers(const api::Cluster& cluster, const CertificateSource& source,
                           int64_t now_s, bool loaded, Files* files) {
  const std::string wanted = Bundle(source.trust);
  const std::string before = Bundle(FileOf(*files, kTrustFile));
  std::string& trust = (*files)[kTrustFile] = Bundle(before, wanted);
  std::string step = FileOf(*files, kRotationFile);
  if (trust != before) {
    step = before.empty() ? "" : kTrusting;
    loaded = false;
  }
  // A certificate that does not work is replaced at once: waiting could not help its pods.
  const bool hold = step == kTrusting && !loaded;
  for (const std::string& role : RolesWith(cluster.backup && source.backup_problem.empty())) {
    if (IsCurrent(cluster, source, *files, role, now_s)) continue;
    if (hold && tls::Context::Load(PemOf(*files, role), ExpectationOf(cluster, role), now_s).ok()) {
      continue;
    }
    KDB_RETURN_IF_ERROR(Replace(cluster, source, role, now_s, files));
    loaded = false;
  }
  if (hold) {
    step = kTrusting;
  } else if (step == kReissuing && loaded) {
    step = trust == wanted ? "" : kDropping;
    trust = wanted;
  } else if (step == kTrusting || trust != wanted) {
    step = kReissuing;
  } else if (loaded) {
    step = "";
  }
  (*files)[kRotationFile] = step;
  return absl::OkStatus();
}

// The operator cannot ask clients what they trust, so it gives them time instead.
absl::Status UpdateOwnClients(const api::Cluster& cluster, const CertificateSource& source,
                              int64_t now_s, bool loaded, Files* files) {
  const std::vector<std::string> hosts = resources::ClientHosts(cluster);
  const std::string authority = Bundle(source.authority.certificate);
  // "CERTIFICATE HOSTS AUTHORITY": it tells a certificate that somebody else has put there.
  const auto subject = [&] {
    return fmt::format("{} {} ", fmt::join(FingerprintsIn(FileOf(*files, "clients.crt")), ","),
                       fmt::join(hosts, ","));
  };
  const std::string issuer = fmt::format("{}", fmt::join(FingerprintsIn(authority), ","));
  const std::string request = FileOf(*files, kClientsRequestFile);
  const auto context = tls::Context::Load(PemOf(*files, kClients), {tls::Use::kClients}, now_s);
  const bool works = context.ok() && request.starts_with(subject());
  const bool foreign = !request.ends_with(issuer);
  const bool hold = works && foreign &&
                    now_s < source.authority_since_s + cluster.tls.client_overlap.count() &&
                    now_s < (*context)->own().not_after - kLatestRenewalSeconds;
  if (!hold && (!works || foreign || IsHalfSpent((*context)->own(), now_s))) {
    KDB_ASSIGN_OR_RETURN(const tls::KeyPair pair,
                         tls::Issue(source.authority, {.name = hosts[0], .hosts = hosts}, now_s));
    SetPair(kClients, pair.certificate, pair.key, files);
    (*files)[kClientsRequestFile] = subject() + issuer;
    loaded = false;
  }
  std::string& bundle = (*files)[kClientsCaFile];
  bundle = loaded && !hold ? authority : Bundle(bundle, authority);
  (*files)[kClientsRotationFile] = hold                  ? kWaitingForClients
                                   : bundle == authority ? ""
                                                         : kReissuing;
  return absl::OkStatus();
}

void NoteExpiry(const tls::CertificateInfo& certificate, const std::string& what,
                Certificates* certificates) {
  const bool first = certificates->expires_s == 0;
  if (first || certificate.not_after < certificates->expires_s)
    certificates->expires_s = certificate.not_after;
  if (!first && certificates->due_s <= tls::RenewalDue(certificate)) return;
  certificates->due_s = tls::RenewalDue(certificate);
  certificates->due_first =
      fmt::format("{} expires at {}", what, tls::FormatTime(certificate.not_after));
}

// Notes the certificate and the CAs above it. Returns the fingerprint; empty: there is no such
// certificate.
std::string NoteCertificate(const api::Cluster& cluster, const std::string& owner, int64_t now_s,
                            Certificates* certificates) {
  const tls::Pem pem = PemOf(certificates->files, owner);
  const auto chain = CertificatesIn(pem.certificate);
  if (chain.empty()) return "";
  const std::string name = "the certificate for " + owner;
  NoteExpiry(chain[0], name, certificates);
  const auto context = tls::Context::Load(pem, ExpectationOf(cluster, owner), now_s);
  // An intermediate that has expired makes the load fail, and must still be reported.
  const auto issuers = context.ok()
                           ? tls::IssuersOf(**context, now_s)
                           : std::vector<tls::CertificateInfo>(chain.begin() + 1, chain.end());
  for (const tls::CertificateInfo& issuer : issuers) {
    NoteExpiry(issuer, "the CA of " + name, certificates);
    if (issuer.not_after >= chain[0].not_after) continue;
    certificates->warning = fmt::format("{} outlives its CA, which expires at {}", name,
                                        tls::FormatTime(issuer.not_after));
  }
  return chain[0].fingerprint;
}

void DescribeServers(const api::Cluster& cluster, int64_t now_s, Certificates* certificates) {
  const Files& files = certificates->files;
  const std::set<std::string> authorities = FingerprintsIn(FileOf(files, kTrustFile));
  for (const std::string& role : RolesWith(cluster.backup.has_value())) {
    certificates->expected[role] = {NoteCertificate(cluster, role, now_s, certificates),
                                    authorities};
  }
  certificates->rotation = FileOf(files, kRotationFile);
}

}  // namespace

std::string FileOf(const Files& files, const std::string& name) {
  const auto file = files.find(name);
  return file == files.end() ? "" : file->second;
}

tls::Pem PemOf(const Files& files, const std::string& role) {
  return {FileOf(files, role + ".crt"), FileOf(files, role + ".key"),
          role == kClients ? "" : FileOf(files, kTrustFile)};
}

tls::Expectation ExpectationOf(const api::Cluster& cluster, const std::string& role) {
  for (const tls::Role known : tls::kRoles) {
    if (tls::NameOf(known) == role)
      return {tls::Use::kCluster, known, resources::TlsDomain(cluster)};
  }
  return {tls::Use::kClients};
}

absl::Status UpdateCertificates(const api::Cluster& cluster, const CertificateSource& source,
                                int64_t now_s, bool loaded, Files* files) {
  if (source.servers) KDB_RETURN_IF_ERROR(UpdateServers(cluster, source, now_s, loaded, files));
  if (source.clients_trust) (*files)[resources::kClientsTrustFile] = Bundle(*source.clients_trust);
  if (!source.clients) return absl::OkStatus();
  const auto given = source.given.find(kClients);
  if (given == source.given.end()) return UpdateOwnClients(cluster, source, now_s, loaded, files);
  SetPair(kClients, given->second.certificate, given->second.key, files);
  (*files)[kClientsCaFile] = Bundle(given->second.authorities);
  (*files)[kClientsRotationFile] = "";
  return absl::OkStatus();
}

std::string OtherTlsHost(const api::Cluster& cluster, const Files& files) {
  const auto chain = CertificatesIn(FileOf(files, "clients.crt"));
  if (chain.empty() || CoversHost(chain[0], resources::ClientHosts(cluster).front())) return "";
  for (const std::string& host : cluster.tls.hosts) {
    if (!host.starts_with('*') && CoversHost(chain[0], host)) return host;
  }
  return "";
}

Certificates DescribeFiles(const api::Cluster& cluster, Files files, const api::PodTls& in_use,
                           int64_t now_s) {
  Certificates certificates{.files = std::move(files)};
  if (in_use.step != api::TlsStep::kOff) DescribeServers(cluster, now_s, &certificates);
  if (in_use.ServesClients()) {
    certificates.expected["proxy"].for_clients =
        NoteCertificate(cluster, kClients, now_s, &certificates);
    if (certificates.rotation.empty()) {
      certificates.rotation = FileOf(certificates.files, kClientsRotationFile);
    }
  }
  certificates.waits_for_pods =
      !certificates.rotation.empty() && certificates.rotation != kWaitingForClients;
  return certificates;
}

}  // namespace kdb::tasks
