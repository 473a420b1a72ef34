// Abandons groups that lost their majority, and fills their slots into new groups. All progress is
// in meta and in those groups, so a run can be repeated after a crash. README.md has the steps.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/backup/repository.h"
#include "pkg/backup/rescue/cluster.h"
#include "pkg/backup/restore/replay.h"
#include "pkg/backup/servers.h"
#include "pkg/base/clock.h"
#include "pkg/rescue/findings.h"

namespace kdb::backup {

struct RescueOptions {
  std::vector<uint64_t> lost;
  // The servers of each new group: one group for all, or one for each lost group in the order of
  // their ids. A plan and a resumed rescue need no target, and a joined group needs no servers.
  std::map<uint64_t, std::vector<std::string>> targets = {};
  bool accept_empty = false;  // slots that nobody has become empty
  bool choose_again = false;  // gives up a chosen copy that is no longer there
  // Servers that run on a lost member's directory, at an address that the catalog does not have.
  std::vector<std::string> moved_members = {};
  // Data directories of stopped members, on the file system of the scratch. They are only read.
  std::vector<std::string> directories = {};
  // The loss that was accepted, by group: no copy is chosen that lacks a write from before this
  // time.
  std::map<uint64_t, int64_t> whole_until_ms = {};
  // The same by term and index: no copy is chosen whose log ends before this entry. The time then
  // holds only for slots that come from the store or another member, because a member that has
  // restarted shows an earlier one.
  std::map<uint64_t, std::pair<uint64_t, uint64_t>> log_until = {};
};

// All outlive the call. Each copy gets a folder below `replay.dir`.
struct RescueParts {
  Servers& servers;
  RescueCluster& cluster;
  Repository* repository;  // null: there is no store
  const Clock& clock;
  const ReplayOptions& replay;
  storage::EngineFactory open_damaged = nullptr;  // null: `replay.open_engine` opens those, too
  rescue::Findings* findings = nullptr;           // null: nobody wants them
};

// Returns what RunRescue would do, and changes nothing. It reads each copy, but not the tail of a
// running member's log, so slots that were moving may come from another place. If the groups are
// rescued already, it returns the report. NOT_FOUND, INVALID_ARGUMENT, FAILED_PRECONDITION and
// RESOURCE_EXHAUSTED name the cause.
absl::StatusOr<catalog::Rescue> PlanRescue(const RescueParts& parts, const RescueOptions& options);

// Returns the report. It first makes the checks of PlanRescue, and changes nothing if they fail.
absl::StatusOr<catalog::Rescue> RunRescue(const RescueParts& parts, const RescueOptions& options);

}  // namespace kdb::backup
