// The TLS settings of a server, and the thread that reloads their files.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/base/periodic.h"
#include "pkg/config/settings.h"
#include "pkg/tls/policy.h"
#include "pkg/tls/reloader.h"

namespace kdb::process {

struct TlsSettings {
  std::string mode;  // empty: the strictest if there is a directory, else off
  std::string dir;
  std::string domain;
};

// Adds tls, tls-dir and tls-domain.
void AddTlsSettings(config::Settings& settings, TlsSettings* tls);
// Adds client-tls and client-tls-dir.
void AddClientTlsSettings(config::Settings& settings, TlsSettings* tls);

// Returns rpc::ServerOptions::own_user_only for a kv or meta server: true unless TLS or `tls: off`
// was chosen. INVALID_ARGUMENT: `listen` then invites other machines, which would all be refused.
absl::StatusOr<bool> AdmitsOnlyOwnUser(const TlsSettings& settings, const std::string& listen);

// Not thread-safe. The policies that it returns follow the files for as long as it lives.
class TlsFiles {
 public:
  // `clock` and `metrics` outlive it.
  TlsFiles(const Clock& clock, obs::Registry& metrics, obs::Logger logger)
      : clock_(clock), metrics_(metrics), logger_(std::move(logger)) {}

  // Both return INVALID_ARGUMENT with the setting or the file, and the cause.
  absl::StatusOr<tls::Policy> ForCluster(const TlsSettings& settings, tls::Role role);
  absl::StatusOr<tls::Policy> ForClients(const TlsSettings& settings);

 private:
  absl::StatusOr<tls::Policy> Watch(tls::Mode mode, const std::string& setting,
                                    const std::string& dir, const tls::Expectation& expected);

  const Clock& clock_;
  obs::Registry& metrics_;
  const obs::Logger logger_;
  std::unique_ptr<Executor> thread_;
  std::vector<std::unique_ptr<Periodic>> checks_;
};

}  // namespace kdb::process
