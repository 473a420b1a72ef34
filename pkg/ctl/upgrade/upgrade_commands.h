// The commands `kdbctl upgrade status` and `kdbctl upgrade finalize`.
#pragma once

#include <chrono>
#include <optional>

#include "absl/status/statusor.h"
#include "pkg/ctl/cluster.h"
#include "pkg/ctl/terminal.h"
#include "pkg/ctl/upgrade/upgrade_view.h"

namespace kdb::ctl {

// Not thread-safe.
class UpgradeCommands {
 public:
  // Meta's leader needs up to 14 s to hear all proxies, and to forget one that has stopped.
  static constexpr std::chrono::seconds kPatience{18};

  UpgradeCommands(const ClusterOptions& options, Terminal& terminal);

  absl::Status Status();
  // Returns when all shard groups have the new feature version. A call can be repeated. Below the
  // floor it asks only for the floor, so the previous release can still run afterwards. Errors:
  //   FAILED_PRECONDITION  not confirmed, or a server or proxy is old or down; nothing was changed
  //   DEADLINE_EXCEEDED    meta did not answer, or the upgrade is finalized and a group is late
  //   CANCELLED            Ctrl-C
  absl::Status Finalize(bool confirmed);

 private:
  // Also learns all meta servers, so that a wait outlives the one that the user named.
  absl::StatusOr<catalog::Catalog> ReadCatalog();
  // Without `target`, the cluster's state chooses it.
  absl::StatusOr<UpgradeView> AskLeader(const std::optional<shard::FeatureVersions>& target);
  absl::Status FinalizeMeta(UpgradeView view, bool confirmed);
  absl::Status AwaitGroups(const shard::FeatureVersions& target);
  void Print(const UpgradeView& view);

  const ClusterOptions options_;
  Terminal& terminal_;
  rpc::MetaClient meta_;
};

}  // namespace kdb::ctl
