// One durable node: a meta server, a kv server and a proxy as child processes (kdbctl standalone).
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "pkg/ctl/standalone/arguments.h"

namespace kdb::ctl {

// Describes this process and its environment.
struct StandaloneHost {
  std::string release;
  Variables variables;
  uint64_t memory_limit = 0;  // in bytes, for all processes together; 0: none
};

// Runs in the foreground until SIGINT or SIGTERM, which the caller has blocked with SIGCHLD. A
// server that dies is restarted; one that keeps dying ends the run with an error. Once nothing is
// left to refuse, standard error is redirected to standard output, for all logs.
absl::Status RunStandalone(const StandaloneOptions& options, const StandaloneHost& host);

}  // namespace kdb::ctl
