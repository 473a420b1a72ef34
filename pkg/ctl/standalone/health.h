// Whether a standalone could serve a write: the supervisor's answer, and `kdbctl health`.
#pragma once

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "pkg/base/mutex.h"
#include "pkg/ctl/standalone/plan.h"

namespace kdb::ctl {

// The supervisor runs the check, because only it knows the password. Thread-safe.
class StandaloneHealth {
 public:
  struct Target {
    InternalPorts ports;
    std::string address;  // for clients
    std::string password;
    // False if the proxy would refuse the write anyway, because of TLS or the users' rules. The
    // servers' readiness then stands in for it.
    bool may_write = true;
  };

  // Check fails until this is called.
  void Watch(Target target);
  // FAILED_PRECONDITION: the write got an error reply.
  absl::Status Check();

 private:
  Mutex mu_;
  std::optional<Target> target_ ABSL_GUARDED_BY(mu_);
};

// Asks the standalone in `dir`, or the only one on this machine if that is empty, and returns the
// answer. With `if_running`, it is OK if no standalone runs.
absl::StatusOr<std::string> RunHealth(const std::string& dir, bool if_running);

}  // namespace kdb::ctl
