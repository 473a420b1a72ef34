#include "pkg/tls/reloader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/tls/chain.h"
#include "pkg/tls/files.h"

namespace kdb::tls {
namespace {

std::string LabelOf(Use use) { return use == Use::kCluster ? "cluster" : "clients"; }

// Publishes the first expiry among the certificates, unless there are none.
void PublishExpiry(obs::Registry& metrics, const obs::Labels& labels,
                   const std::vector<CertificateInfo>& certificates) {
  if (certificates.empty()) return;
  int64_t expiry = INT64_MAX;
  int64_t due = INT64_MAX;
  for (const CertificateInfo& certificate : certificates) {
    expiry = std::min(expiry, certificate.not_after);
    due = std::min(due, RenewalDue(certificate));
  }
  metrics
      .AddGauge("kdb_tls_expiry_timestamp_seconds", "When the certificate in use expires", labels)
      .Set(static_cast<double>(expiry));
  metrics
      .AddGauge("kdb_tls_renewal_due_timestamp_seconds",
                "When the certificate in use should have been renewed", labels)
      .Set(static_cast<double>(due));
}

}  // namespace

Reloader::Reloader(std::string dir, Expectation expected, const Clock& clock,
                   obs::Registry& metrics, obs::Logger logger)
    : dir_(std::move(dir)),
      expected_(std::move(expected)),
      use_(LabelOf(expected_.use)),
      clock_(clock),
      metrics_(metrics),
      logger_(std::move(logger)),
      failing_(metrics.AddGauge("kdb_tls_reload_failing",
                                "1 while the TLS files are refused and older ones stay in use",
                                {{"use", use_}})),
      fingerprints_(metrics, "kdb_tls_certificate_info",
                    "1 for each certificate in use, with its SHA-256 fingerprint") {}

absl::StatusOr<std::unique_ptr<Reloader>> Reloader::Open(std::string dir, Expectation expected,
                                                         const Clock& clock, obs::Registry& metrics,
                                                         obs::Logger logger) {
  std::unique_ptr<Reloader> reloader(
      new Reloader(std::move(dir), std::move(expected), clock, metrics, std::move(logger)));
  KDB_RETURN_IF_ERROR(reloader->Reload());
  // New files must not move a running server into another domain.
  reloader->expected_.domain = reloader->credentials_->current()->identity().domain;
  return reloader;
}

void Reloader::Check() {
  std::string error(Reload().message());
  failing_.Set(error.empty() ? 0 : 1);
  if (!error.empty() && error != logged_error_) {
    logger_->warn("{}; keeping the TLS files that are in use", error);
  }
  logged_error_ = std::move(error);
}

absl::Status Reloader::Reload() {
  KDB_ASSIGN_OR_RETURN(Pem pem, ReadDirectory(dir_, expected_.use));
  if (pem == loaded_) return absl::OkStatus();
  if (pem.authorities.empty() && !loaded_.authorities.empty()) {
    return absl::InvalidArgumentError(fmt::format(
        "{}: ca.crt is gone, but only a restart stops demanding client certificates", dir_));
  }
  KDB_ASSIGN_OR_RETURN(const auto context,
                       LoadFrom(dir_, pem, expected_, clock_.WallMillis() / 1000));
  loaded_ = std::move(pem);
  if (credentials_ == nullptr) credentials_ = std::make_shared<Credentials>(context);
  credentials_->Replace(context);
  Publish(*context);
  logger_->info("loaded {}: certificate {} expires on {}; {} trusted CAs", dir_,
                context->own().fingerprint, FormatTime(context->own().not_after),
                context->authorities().size());
  return absl::OkStatus();
}

void Reloader::Publish(const Context& context) {
  auto labels = [this](const char* kind, const CertificateInfo& certificate) {
    return obs::Labels{{"use", use_}, {"kind", kind}, {"fingerprint", certificate.fingerprint}};
  };
  std::vector<obs::Labels> series{labels("own", context.own())};
  for (const CertificateInfo& ca : context.authorities()) series.push_back(labels("ca", ca));
  fingerprints_.Set(series);

  const int64_t now = clock_.WallMillis() / 1000;
  std::vector<CertificateInfo> own{context.own()};
  std::vector<CertificateInfo> authorities = IssuersOf(context, now);
  // For clients, ca.crt has nothing to do with the own certificate.
  if (context.use() != Use::kCluster) {
    own.insert(own.end(), authorities.begin(), authorities.end());
    authorities = context.authorities();
    std::erase_if(authorities, [now](const CertificateInfo& ca) { return ca.not_after <= now; });
  }
  for (const CertificateInfo& certificate : own) {
    if (certificate.not_after > now) continue;
    logger_->warn(
        "{}: {} in tls.crt expired on {}; clients that need it will fail, and if none does, remove "
        "it",
        dir_, certificate.subject, FormatTime(certificate.not_after));
  }
  PublishExpiry(metrics_, {{"use", use_}, {"kind", "own"}}, own);
  PublishExpiry(metrics_, {{"use", use_}, {"kind", "ca"}}, authorities);
}

void PublishMode(obs::Registry& metrics, Use use, const std::string& mode) {
  metrics
      .AddGauge("kdb_tls_mode", "1, with the value of the setting tls or client-tls",
                {{"use", LabelOf(use)}, {"mode", mode}})
      .Set(1);
}

}  // namespace kdb::tls
