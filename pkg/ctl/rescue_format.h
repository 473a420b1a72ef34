// How kdbctl shows abandoned groups and their rescues (docs/rescue.md).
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

// FAILED_PRECONDITION: the group is abandoned, so it never has a leader again.
absl::Status CheckNotAbandoned(const catalog::Catalog& catalog, uint64_t gid);

// Lines about the rescue that is under way; empty without one.
std::string RescueProgressText(const catalog::Catalog& catalog);
// Also has the report of the newest rescue that has ended.
std::string RescuesText(const catalog::Catalog& catalog);
// Has "abandoned", "rescue" and "last_rescue"; the last two may be null.
nlohmann::json RescuesJson(const catalog::Catalog& catalog);

}  // namespace kdb::ctl
