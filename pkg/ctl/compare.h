// kdbctl compare: the hash check on demand, which only reports.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "pkg/ctl/cluster.h"

namespace kdb::ctl {

struct CompareArgs {
  std::optional<uint64_t> gid = {};  // nullopt: all groups and the meta group
  // Without a limit, it waits as long as some member makes progress.
  std::optional<std::chrono::seconds> limit = {};
};

// Has the members hash their state at one log entry, and prints the hashes to stdout. DATA_LOSS:
// members differ. UNAVAILABLE: some member gave no hash. Other errors are meta's.
absl::Status CompareReplicas(const ClusterOptions& options, const CompareArgs& args);

}  // namespace kdb::ctl
