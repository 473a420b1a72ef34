// The clients' port of a standalone: where it listens, and whether it takes a write.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace kdb::ctl {

// Turns the hosts of StandaloneOptions::bind into numeric host:port addresses that are free now.
// UNAVAILABLE: the port is in use.
absl::StatusOr<std::vector<std::string>> ListenAddresses(const std::vector<std::string>& hosts,
                                                         uint16_t port);

// Sends SET with XX for a random key to an address of ListenAddresses. That passes through the log
// like any write, and changes nothing. `password` may be empty. PERMISSION_DENIED: the login or the
// command was refused. FAILED_PRECONDITION: another error reply. UNAVAILABLE: no reply within 3 s.
absl::Status ProbeWrite(const std::string& address, const std::string& password);

// Sends CONFIG SET notify-keyspace-events. The errors are those of ProbeWrite.
absl::Status SetKeyEvents(const std::string& address, const std::string& password,
                          const std::string& classes);

}  // namespace kdb::ctl
