// The list of groups of `kdbctl rebalance`, and the effect that it has on a cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/shard/only_databases.h"
#include "pkg/shard/rebalance.h"
#include "proto/catalog.pb.h"
#include "proto/meta.pb.h"

namespace kdb::ctl {

// The id of a shard group, in decimal digits. INVALID_ARGUMENT says what is wrong.
absl::StatusOr<uint64_t> ParseGroup(std::string_view text);
// Ids and ranges such as "1-3", as ascending distinct ids.
absl::StatusOr<std::vector<uint64_t>> ParseGroups(const std::vector<std::string>& items);

shard::SlotGroups GroupsOfSlots(const catalog::Catalog& catalog);
// The number of groups that own slots.
size_t CountOwners(const shard::SlotGroups& owners);

struct RebalancePlan {
  std::vector<uint64_t> gids;      // share the slots afterwards; ascending
  std::vector<uint64_t> left_out;  // are emptied and retired
  std::vector<shard::PlannedMove> moves;
  size_t slots = 0;           // in `moves`
  size_t replaced = 0;        // moves under way that the list cancels
  bool first_split = false;   // one group has all the data now, and several will
  metapb::Plan weighed = {};  // meta's answer

  shard::SlotGroups owners{};     // before the moves
  bool database0_pinned = false;  // once `pins` are logged
  // These are empty without --only-databases.
  shard::PinChange pins = {};
  std::vector<metapb::HotKey> hot_keys = {};  // of database 0
};

// `gids` is ascending and distinct; empty means all joined groups that are not leaving.
// NOT_FOUND or FAILED_PRECONDITION name a group that cannot take slots, or moves that are in the
// way.
absl::StatusOr<RebalancePlan> PlanFor(const catalog::Catalog& catalog, std::vector<uint64_t> gids);

// The same with the pins of --only-databases. UNAVAILABLE: a group has not reported its databases.
absl::StatusOr<RebalancePlan> PlanForOnlyDatabases(const metapb::ListWeightsReply& weights,
                                                   std::vector<uint64_t> gids);

// Replaces the moves with those that meta has planned: only meta knows the weights.
void AdoptPlan(const metapb::Plan& weighed, RebalancePlan& plan);

}  // namespace kdb::ctl
