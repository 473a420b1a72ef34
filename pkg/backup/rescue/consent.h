// Checks that a rescue loses no more than the person has accepted.
#pragma once

#include <cstdint>
#include <set>
#include <span>

#include "pkg/backup/rescue/rescue.h"
#include "pkg/backup/rescue/sources.h"

namespace kdb::backup {

// Returns the groups that --whole-until names.
std::set<uint64_t> GroupsWithAcceptedLoss(const RescueOptions& options);

// FAILED_PRECONDITION: the copy ends before the accepted entry, or else before the accepted time.
absl::Status CheckCopyIsAccepted(uint64_t gid, const catalog::Copy& copy,
                                 const RescueOptions& options);

// FAILED_PRECONDITION: the parts have slots that nobody has, and the options do not accept that.
absl::Status CheckEmptySlots(std::span<const catalog::RescuedSlots> parts,
                             const RescueOptions& options);

// FAILED_PRECONDITION: the store or another member gives slots in place of a chosen copy, and
// lacks writes from before the accepted time.
absl::Status CheckStandIns(const catalog::Rescue& rescue, const Supply& supply,
                           const RescueOptions& options);

}  // namespace kdb::backup
