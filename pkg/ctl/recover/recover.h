// kdbctl recover: founds a lost meta group again from what the kv servers know
// (docs/disaster-recovery.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "pkg/ctl/cluster.h"

namespace kdb::ctl {

struct RecoverArgs {
  std::vector<std::string> meta;  // all servers of the new group
  std::vector<std::string> kv;    // some kv servers
  bool accept_data_loss = false;
  std::vector<uint64_t> lost = {};  // shard groups that lost their majority, too
  bool moved = false;               // the servers in `kv` need not be at their members' addresses
};

// Prints the plan. Without `accept_data_loss` it then fails, and has changed nothing. The call can
// be repeated, wherever it was interrupted. `options.meta` is not used.
absl::Status Recover(const ClusterOptions& options, const RecoverArgs& args);

}  // namespace kdb::ctl
