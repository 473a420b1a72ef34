#include "cmd/process/tls_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::process {
namespace {

constexpr std::chrono::seconds kReloadEvery{1};

// Giving a directory alone must not leave a server open.
std::string ModeOf(const TlsSettings& settings, const char* strictest) {
  if (!settings.mode.empty()) return settings.mode;
  return settings.dir.empty() ? "off" : strictest;
}

}  // namespace

void AddTlsSettings(config::Settings& settings, TlsSettings* tls) {
  settings.AddChoice("tls", &tls->mode,
                     "Mutual TLS between servers (by default require with tls-dir, otherwise off)",
                     {tls::kModeNames.begin(), tls::kModeNames.end()});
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

absl::StatusOr<tls::Policy> TlsFiles::ForCluster(const TlsSettings& settings, tls::Role role) {
  const std::string name = ModeOf(settings, "require");
  tls::PublishMode(metrics_, tls::Use::kCluster, name);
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
