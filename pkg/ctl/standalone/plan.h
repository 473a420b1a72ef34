// Describes a standalone's three servers: their ports, memory and arguments.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/ctl/demo/supervisor.h"
#include "pkg/ctl/standalone/arguments.h"
#include "pkg/env/file_system.h"

namespace kdb::ctl {

// The addresses on loopback. The offsets are those of DemoLayout, so with the demo's port as the
// base, kdbctl finds the servers without arguments.
struct InternalPorts {
  uint16_t base = 0;

  std::string supervisor() const { return At(0); }
  std::string kv_api() const { return At(10); }
  std::string meta() const { return At(20); }
  std::string kv() const { return At(30); }
  std::string proxy_admin() const { return At(40); }
  std::string meta_admin() const { return At(50); }
  std::string kv_admin() const { return At(60); }
  std::vector<uint16_t> All() const;

 private:
  std::string At(int offset) const { return "127.0.0.1:" + std::to_string(base + offset); }
};

// The ports to try, in order: the preferred ones, those of the last run, then a hundred others.
// None includes `client_port`. A base of 0 is skipped.
std::vector<InternalPorts> InternalPortChoices(uint16_t preferred, uint16_t last,
                                               uint16_t client_port);

// In bytes; 0: no limit.
struct MemoryShares {
  uint64_t kv = 0;
  uint64_t proxy = 0;
  uint64_t max_value = 0;  // 0: the proxy's default
};

// `limit`: the container's, or 0. `max_memory`: --maxmemory, or 0. FAILED_PRECONDITION: the limit
// is too low.
absl::StatusOr<MemoryShares> ShareMemory(uint64_t limit, uint64_t max_memory);

// Percent of the disk at which writes are refused. The disk is usually shared and may be large, so
// this is higher than kdb-kv's default where that still leaves 2 GiB.
uint64_t DiskFullPercent(const FileSystem::Space& space);

struct StandalonePlan {
  StandaloneOptions options;
  Variables variables;
  std::vector<std::string> listen;  // host:port for clients
  InternalPorts ports;
  MemoryShares memory;
  uint64_t disk_full_percent = 92;
  std::string password_path;  // empty: no password

  ChildSpec Meta() const;
  ChildSpec Kv() const;
  ChildSpec Proxy(const std::string& cluster_id) const;
  // Serves only the supervisor, on the KV API's port, and disables no command.
  ChildSpec SetupProxy(const std::string& cluster_id) const;
  // A proxy for Import alone. It has the limits of the real one, but no port for clients.
  // The file at `secret_path` has the password that Import gets.
  ChildSpec ImportProxy(const std::string& cluster_id, const std::string& secret_path) const;
  ChildSpec Import(const std::string& dump, const std::string& password) const;
};

}  // namespace kdb::ctl
