// The rules of a cluster's role: a primary's demotion, and a standby's promotion (FORMAT.md).
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

// The catalog keeps this many voided fences.
inline constexpr int kMaxVoided = 64;

// Returns whether the catalog has changed. `index` is that of the step's entry.
absl::StatusOr<bool> ApplyRoleStep(const catalog::RoleStep& step, uint64_t index,
                                   metalog::State* state);

// PERMISSION_DENIED: an archiver never takes this step.
absl::Status CheckArchiverStep(const catalog::RoleStep& step);

// These return FAILED_PRECONDITION if the cluster's role forbids a change. `refused` names it.
absl::Status CheckNotDemoted(const catalog::Catalog& catalog, std::string_view refused);
absl::Status CheckNotStandby(const catalog::Catalog& catalog, std::string_view refused);
absl::Status CheckMayMoveSlots(const catalog::Catalog& catalog);
absl::Status CheckMayAssignSlots(const catalog::Catalog& catalog);
absl::Status CheckMayChangeUsers(const catalog::Catalog& catalog);
absl::Status CheckMayAddGroup(const catalog::Catalog& catalog);

}  // namespace kdb::meta
