#include "operator/tasks/database0_pins.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "operator/tasks/scaling_checks.h"
#include "pkg/shard/goal.h"
#include "pkg/shard/only_databases.h"

namespace kdb::tasks {
namespace {

// Without the report of a group that has database 0, its databases would count as empty.
std::optional<uint64_t> GroupWithUnknownDatabases(const Scope& scope) {
  for (const uint64_t gid : shard::GroupsOfDatabase0(shard::LayoutOf(scope.catalog->slots()))) {
    const metapb::GroupUsage* usage = UsageOf(scope, gid);
    if (usage == nullptr || !usage->has_weight()) return gid;
  }
  return std::nullopt;
}

shard::PinChange PinsOfOnlyDatabases(const Scope& scope) {
  return shard::PinsForOnlyDatabases(*scope.catalog,
                                     shard::DatabasesWithKeys(scope.moves->groups()));
}

// Pins in the other groups were set by hand, so they stay.
shard::PinChange ReleaseOfDatabase0(const catalog::Catalog& catalog) {
  if (!shard::IsDatabase0Pinned(catalog)) return {};
  const shard::SlotGroups owners = shard::LayoutOf(catalog.slots());
  const Gids homes = shard::GroupsOfDatabase0(owners);
  shard::PinChange change;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (homes.contains(owners[slot])) change.unpin.push_back(slot);
  }
  return change;
}

Outcome LogPinChange(Scope& scope, const shard::PinChange& change) {
  if (change.empty()) return Done();
  metapb::SetBalanceRequest request;
  request.mutable_pin()->Assign(change.pin.begin(), change.pin.end());
  request.mutable_unpin()->Assign(change.unpin.begin(), change.unpin.end());
  const absl::Status status = scope.database.SetBalance(request);
  if (!status.ok()) return Retry(ScalingReason(scope), status);
  // The check of the room follows in the same pass, and needs the new pins.
  *scope.catalog->mutable_balance() = shard::WithPins(*scope.catalog, change).balance();
  return Done();
}

}  // namespace

Outcome SetPinsForSpread(Scope& scope) {
  const api::Spread spread = scope.cluster.sharing.spread;
  if (spread == api::Spread::kUnset) return Done();
  if (spread == api::Spread::kAll) return LogPinChange(scope, ReleaseOfDatabase0(*scope.catalog));
  if (const std::optional<uint64_t> gid = GroupWithUnknownDatabases(scope)) {
    // The old pins keep database 0 together, so a silent group does not hold back the new list.
    if (shard::IsDatabase0Pinned(*scope.catalog)) return Done();
    return Wait(ScalingReason(scope),
                fmt::format("waiting for group {} to report which databases have keys", *gid),
                OnServers());
  }
  return LogPinChange(scope, PinsOfOnlyDatabases(scope));
}

bool EmptyGroupCanTakeDatabase(const Scope& scope, const Gids& gids) {
  const catalog::Catalog& catalog = *scope.catalog;
  if (scope.cluster.sharing.spread != api::Spread::kDatabases || gids.empty()) return false;
  if (!catalog.moves().empty() || catalog.plan_due()) return false;
  if (!scope.moves || GroupWithUnknownDatabases(scope)) return false;
  const std::vector<uint64_t> list(gids.begin(), gids.end());
  const shard::SlotGroups owners = shard::LayoutOf(catalog.slots());
  const shard::SlotMask pinned =
      shard::PinsWithin(shard::WithPins(catalog, PinsOfOnlyDatabases(scope)), owners, list);
  const Gids busy = SlotOwners(catalog);
  return std::ranges::any_of(shard::EvenLayout(owners, list, pinned),
                             [&](uint64_t gid) { return !busy.contains(gid); });
}

bool Database0StaysSplit(const Scope& scope) {
  const catalog::Catalog& catalog = *scope.catalog;
  if (scope.cluster.sharing.spread != api::Spread::kDatabases) return false;
  if (!catalog.moves().empty() || catalog.plan_due() || catalog.has_rescue()) return false;
  const Gids homes = shard::GroupsOfDatabase0(shard::LayoutOf(catalog.slots()));
  return homes.size() > 1 && !homes.contains(0);
}

}  // namespace kdb::tasks
