// Works out the catalog of a lost meta group from what the kv servers know
// (docs/disaster-recovery.md).
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "absl/status/statusor.h"
#include "proto/backup.pb.h"
#include "proto/member.pb.h"
#include "proto/recovery.pb.h"

namespace kdb::ctl {

// The new group's numbers start at a multiple of this.
inline constexpr uint64_t kIndexBaseStep = 1'000'000'000;

// Holds the answer of a group's leader.
struct GroupFacts {
  memberpb::ListMembersReply members;
  backuppb::GroupMark mark;
};
using FactsByGroup = std::map<uint64_t, GroupFacts>;

// `cached` is the newest catalog that any server has. `groups` were asked later, one after the
// other, while their moves went on. Those without a leader are missing.
//
// Slots go to the group that holds them at the highest epoch. Moves that have slots left are
// cancelled, because the lost group may have done so already; a rebalance is then planned anew. A
// slot that was handed over, but that its target does not hold yet, stays in its move: otherwise
// the target would drop its copy.
//
// The groups in `lost` become abandoned. They, and those that are abandoned already, keep the slots
// and moves that `cached` has, unless a live group holds a slot at a newer epoch. Their own answers
// do not count. Rescues are kept.
//
// The cluster is demoted if `cached` says so, or if a group has closed for a newer demotion.
//
// UNAVAILABLE: a group that may hold a slot is missing. FAILED_PRECONDITION: the groups contradict
// each other or the catalog.
absl::StatusOr<recoverypb::RecoverRequest> PlanRecovery(const catalog::Catalog& cached,
                                                        FactsByGroup groups,
                                                        const std::set<uint64_t>& lost = {});

}  // namespace kdb::ctl
