// Keeps credentials in step with the files in a directory, and reports them as metrics.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "pkg/base/clock.h"
#include "pkg/obs/info_gauges.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/tls/credentials.h"

namespace kdb::tls {

// Not thread-safe, but its credentials are.
class Reloader {
 public:
  // Returns INVALID_ARGUMENT with the file and the cause. `clock` and `metrics` outlive it.
  static absl::StatusOr<std::unique_ptr<Reloader>> Open(std::string dir, Expectation expected,
                                                        const Clock& clock, obs::Registry& metrics,
                                                        obs::Logger logger);

  std::shared_ptr<const Credentials> credentials() const { return credentials_; }

  // Reads the files, and uses them if they changed and are valid. Otherwise the old ones stay, with
  // a warning and a metric. Call it about once a second, away from event loops.
  void Check();

 private:
  Reloader(std::string dir, Expectation expected, const Clock& clock, obs::Registry& metrics,
           obs::Logger logger);

  absl::Status Reload();
  void Publish(const Context& context);

  const std::string dir_;
  Expectation expected_;
  const std::string use_;  // the metrics' label
  const Clock& clock_;
  obs::Registry& metrics_;
  const obs::Logger logger_;
  obs::Gauge& failing_;
  obs::InfoGauges fingerprints_;
  std::shared_ptr<Credentials> credentials_;
  Pem loaded_;  // as the files had it
  std::string logged_error_;
};

// Exports kdb_tls_mode.
void PublishMode(obs::Registry& metrics, Use use, const std::string& mode);

}  // namespace kdb::tls
