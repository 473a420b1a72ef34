// The state of an upgrade, as kdbctl prints it.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/shard/feature_versions.h"
#include "proto/meta.pb.h"

namespace kdb::ctl {

struct UpgradeView {
  bool finalized() const { return status.state() == metapb::UpgradeStatus::FINALIZED; }
  bool is_to_floor() const { return !shard::IsFinalized(target.meta); }

  shard::FeatureVersions target = shard::kFinalized;  // the other fields describe this upgrade
  std::string floor_step;  // names the upgrade step; empty unless meta is below the floor
  metapb::UpgradeStatus status;
  // The lowest version that a shard group has reported. Without reports, the one that meta allows,
  // or 0 below the floor.
  uint32_t feature_version = 0;
  std::vector<uint64_t> late_groups;  // have not reported the version of the finalized cluster
  bool old_leader = false;            // meta's leader cannot finalize the upgrade to `target`
  bool unknown = false;               // only a catalog that may be stale says "not finalized"
  bool begun = true;                  // false: no member that answers runs this release
  bool rollback_possible = false;     // to the floor; also false if unknown
};

// `listing` is the answer of meta's leader. If that failed, `catalog` of any meta server stands in.
// The view is of the upgrade to the floor while that is unfinished, and else of the one to this
// release.
UpgradeView UpgradeViewOf(const catalog::Catalog& catalog,
                          const absl::StatusOr<metapb::ListMovesReply>& listing);
// The same for the upgrade to `target`, whatever the cluster has reached.
UpgradeView UpgradeViewOf(const catalog::Catalog& catalog,
                          const absl::StatusOr<metapb::ListMovesReply>& listing,
                          const shard::FeatureVersions& target);

// Call it if no member that answers runs this release.
void NoteNoNewMember(UpgradeView& view);
// Whether `kdbctl status` should mention the upgrade.
bool IsUnderWay(const UpgradeView& view);

// Returns whole lines.
std::string UpgradeText(const UpgradeView& view);
nlohmann::json UpgradeJson(const UpgradeView& view);

}  // namespace kdb::ctl
