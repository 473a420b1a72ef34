#include "cmd/process/tls_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "pkg/base/host_port.h"
#include "pkg/base/status.h"

namespace kdb::process {
namespace {

constexpr std::chrono::seconds kReloadEvery{1};

// Giving a directory alone must not leave a server open.
std::string ModeOf(const TlsSettings& settings, const char* strictest) {
  if (!settings.mode.empty()) return settings.mode;
  return settings.dir.empty() ? "off" : strictest;
}

// The operator of 0.10.0 passes `tls.cluster: false` by leaving the flags out, and newer operators
// keep its pod templates until the spec changes.
bool RunsInPodOfOperator() {
  const auto has = [](const char* name) {
    return std::getenv(name) != nullptr;  // NOLINT(concurrency-mt-unsafe)
  };
  return has("KUBERNETES_SERVICE_HOST") && has("KDB_ADMIN");
}

}  // namespace

void AddTlsSettings(config::Settings& settings, TlsSettings* tls) {
  settings.AddChoice("tls", &tls->mode,
                     "Mutual TLS between servers (by default require with tls-dir; with neither, a "
                     "kv or meta server admits only root and its own user, on loopback)",
                     {tls::kModeNames.begin(), tls::kModeNames.end()});
  settings.AcceptVariable("tls");
  settings.Add("tls-dir", &tls->dir,
               "Directory with tls.crt, tls.key and ca.crt for TLS between servers, reloaded when "
               "they change");
  settings.Add("tls-domain", &tls->domain,
               "Domain that all certificates must name; empty: the domain of tls.crt",
               [](const std::string& domain) {
                 return domain.empty() ? absl::OkStatus() : tls::CheckDomain(domain);
               });
}

void AddClientTlsSettings(config::Settings& settings, TlsSettings* tls) {
  settings.AddChoice("client-tls", &tls->mode,
                     "TLS for clients (by default required with client-tls-dir, otherwise off)",
                     {"off", "optional", "required"});
  settings.Add("client-tls-dir", &tls->dir,
               "Directory with tls.crt and tls.key for clients, reloaded when they change. With a "
               "ca.crt there, clients need certificates");
}

absl::StatusOr<bool> AdmitsOnlyOwnUser(const TlsSettings& settings, const std::string& listen) {
  if (!settings.mode.empty() || !settings.dir.empty()) return false;
  if (IsLoopback(listen)) return true;
  if (RunsInPodOfOperator()) return false;
  return absl::InvalidArgumentError(
      fmt::format("without TLS, anyone who reaches {} could read and change all data: set tls-dir, "
                  "or add `tls: off` (--tls=off) if the network is trusted",
                  listen));
}

absl::StatusOr<tls::Policy> TlsFiles::ForCluster(const TlsSettings& settings, tls::Role role) {
  const std::string name = ModeOf(settings, "require");
  tls::PublishMode(metrics_, tls::Use::kCluster, name);
  if (name == "off" && !settings.dir.empty()) {
    logger_->warn("tls-dir is not used, because tls (env KDB_TLS) is off");
  }
  const auto mode =
      static_cast<tls::Mode>(std::ranges::find(tls::kModeNames, name) - tls::kModeNames.begin());
  return Watch(mode, "tls", settings.dir, {.role = role, .domain = settings.domain});
}

absl::StatusOr<tls::Policy> TlsFiles::ForClients(const TlsSettings& settings) {
  const std::string name = ModeOf(settings, "required");
  tls::PublishMode(metrics_, tls::Use::kClients, name);
  const tls::Mode on = name == "required" ? tls::Mode::kRequire : tls::Mode::kAccept;
  return Watch(name == "off" ? tls::Mode::kOff : on, "client-tls", settings.dir,
               {.use = tls::Use::kClients});
}

absl::StatusOr<tls::Policy> TlsFiles::Watch(tls::Mode mode, const std::string& setting,
                                            const std::string& dir,
                                            const tls::Expectation& expected) {
  if (mode == tls::Mode::kOff) return tls::Policy();
  if (dir.empty()) {
    return absl::InvalidArgumentError(fmt::format("--{0} needs --{0}-dir", setting));
  }
  KDB_ASSIGN_OR_RETURN(std::unique_ptr<tls::Reloader> reloader,
                       tls::Reloader::Open(dir, expected, clock_, metrics_, logger_));
  tls::Policy policy{mode, reloader->credentials()};
  if (thread_ == nullptr) thread_ = NewThreadExecutor("tls-files");
  checks_.push_back(std::make_unique<Periodic>(
      *thread_, kReloadEvery, [reloader = std::move(reloader)] { reloader->Check(); }));
  return policy;
}

}  // namespace kdb::process
