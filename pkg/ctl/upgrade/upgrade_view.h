// The state of an upgrade, as kdbctl prints it.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/meta.pb.h"

namespace kdb::ctl {

struct UpgradeView {
  bool finalized() const { return status.state() == metapb::UpgradeStatus::FINALIZED; }

  metapb::UpgradeStatus status;
  // The lowest version that a shard group has reported. Without reports, the one that meta allows.
  uint32_t feature_version = 0;
  std::vector<uint64_t> late_groups;  // have not reported the version of the finalized cluster
  // The oldest release that reads the data. Once only this release does: the previous release.
  std::string_view rollback_release;
  bool old_leader = false;         // meta's leader cannot finalize the upgrade to this release
  bool unknown = false;            // only a catalog that may be stale says "not finalized"
  bool begun = true;               // false: no member that answers runs this release
  bool rollback_possible = false;  // also false if unknown
};

// `listing` is the answer of meta's leader. If that failed, `catalog` of any meta server stands in.
UpgradeView UpgradeViewOf(const catalog::Catalog& catalog,
                          const absl::StatusOr<metapb::ListMovesReply>& listing);

// Call it if no member that answers runs this release.
void NoteNoNewMember(UpgradeView& view);
// Whether `kdbctl status` should mention the upgrade.
bool IsUnderWay(const UpgradeView& view);

// Returns whole lines.
std::string UpgradeText(const UpgradeView& view);
nlohmann::json UpgradeJson(const UpgradeView& view);

}  // namespace kdb::ctl
