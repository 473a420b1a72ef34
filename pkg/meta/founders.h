// The servers that a group is made of at its birth.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/rpc/admin_calls.h"

namespace kdb::meta {

// Asks the servers who they are; their ids are from 1 in the order of the addresses. `cluster_id`:
// the group's; empty: it is being made with the group. FAILED_PRECONDITION as member::CheckPassive;
// UNAVAILABLE, DEADLINE_EXCEEDED: one does not answer.
absl::StatusOr<std::vector<catalog::Member>> IdentifyFounders(
    rpc::AdminCalls& admin, uint64_t gid, const std::vector<std::string>& addresses,
    std::chrono::milliseconds timeout, const std::string& cluster_id = "");

// The certificate of a member that joined later lists that member as a learner.
bool IsFounder(const catalog::BirthCertificate& birth, uint64_t member);

}  // namespace kdb::meta
