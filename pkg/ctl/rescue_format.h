// How kdbctl shows abandoned groups and their rescues (docs/disaster-recovery.md).
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "proto/catalog.pb.h"

namespace kdb::ctl {

// Returns the groups that wait for a rescue, or for its end.
std::vector<uint64_t> AbandonedGroups(const catalog::Catalog& catalog);

// Returns the arguments of kdbctl that go on with the rescue of these groups. Words in capitals
// stand for what the catalog does not have.
std::string RescueArguments(const catalog::Catalog& catalog);

// If `meta` is the address of a meta pod of a KDBCluster, returns the command that prints the
// operator's next step. Otherwise returns "". The operator runs such a cluster's rescue itself.
std::string OperatorAdviceCommand(const std::string& meta);
std::string OperatorAdviceCommand(const catalog::Catalog& catalog);

// Returns the command to run if a rescue has stopped.
std::string ResumeCommand(const catalog::Catalog& catalog);

struct NextStep {
  std::string explanation;
  std::string command;
};
// Returns the step after kdbctl recover, for a catalog with abandoned groups. `meta` is not empty.
NextStep StepAfterRecovery(const catalog::Catalog& catalog, const std::vector<std::string>& meta);

// FAILED_PRECONDITION: the group is abandoned, so it never has a leader again.
absl::Status CheckNotAbandoned(const catalog::Catalog& catalog, uint64_t gid);

// Lines about the rescue that is under way; empty without one.
std::string RescueProgressText(const catalog::Catalog& catalog);
// Also has the report of the newest rescue that has ended.
std::string RescuesText(const catalog::Catalog& catalog);
// Has "abandoned", "rescue" and "last_rescue"; the last two may be null.
nlohmann::json RescuesJson(const catalog::Catalog& catalog);

}  // namespace kdb::ctl
