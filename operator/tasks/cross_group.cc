// The ConfigMap NAME-cross-group keeps the commands that hold a scale-out, while one group has all
// slots. It outlives the KDBCluster, as the volumes do. Meta remembers a command only until it is
// recorded there, so a person ends the hold by deleting the ConfigMap.
#include <fmt/format.h>

#include <set>
#include <string>

#include "absl/strings/str_split.h"
#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/scaling_checks.h"
#include "operator/tasks/tasks.h"
#include "pkg/shard/only_databases.h"

namespace kdb::tasks {
namespace {

// The commands that clients have used, and that no cross-shard transaction can run.
using Commands = std::set<std::string>;

// The record of an earlier cluster of this name does not count.
Commands RecordedCommands(const Scope& scope, const kube::Json& record) {
  if (kube::TextAt(record, "/data/clusterID") != scope.cluster_id) return {};
  return absl::StrSplit(kube::TextAt(record, "/data/needOneGroup"), '\n', absl::SkipEmpty());
}

Commands WithCounted(Commands used, const metapb::ListCrossSlotReply& seen) {
  for (const metapb::CrossSlotCount& count : seen.counts()) {
    if (count.atomic() && count.needs_one_group() && count.count() > 0)
      used.insert(count.command());
  }
  used.insert(seen.remembered().begin(), seen.remembered().end());
  return used;
}

bool NeedsCrossGroupCheck(const Scope& scope) {
  const Gids owners = SlotOwners(*scope.catalog);
  if (scope.cluster.allow_cross_group || owners.size() > 1) return false;
  // A single group shares the slots with its successor until the migration ends.
  return scope.cluster.shard_groups > 1 ||
         (!owners.empty() && scope.cluster.HasOtherArchitecture(*owners.begin()));
}

// The counts stay out of the message: they change all the time.
Outcome Hold(const Scope& scope, const Commands& commands) {
  if (commands.empty()) return Done();
  return Fail("CrossGroupCommands",
              fmt::format("clients have used keys of several slots in: {}. With more than one "
                          "group, these commands can fail with CROSSSLOT. Set "
                          "spec.shards.allowCrossGroup to scale out anyway. Or stop using SWAPDB, "
                          "and move the others out of transactions and scripts, reset the "
                          "counts that `kdbctl rebalance --dry-run` shows, and then delete the "
                          "ConfigMap {}",
                          fmt::join(commands, ", "), resources::CrossGroupName(scope.cluster)));
}

Outcome AwaitProxies(const Scope& scope) {
  return Wait(ScalingReason(scope), "waiting for the proxies to report their commands to meta",
              {kube::kDeployment, resources::ProxyName(scope.cluster)});
}

}  // namespace

Outcome RecordCrossGroup(Scope& scope) {
  if (!scope.moves || scope.cluster_id.empty() || scope.roster.founding) return Done();
  // While a single group is rescued, two groups own slots.
  if (scope.catalog->has_rescue()) return Done();
  const api::Cluster& cluster = scope.cluster;
  const kube::Object record =
      scope.store.Get(kube::kConfigMap, cluster.ns, resources::CrossGroupName(cluster));
  if (SlotOwners(*scope.catalog).size() > 1) {
    if (record == nullptr) return Done();
    const absl::Status status = DeleteObject(scope, kube::kConfigMap, *record);
    return status.ok() ? Done() : ApiError(status);
  }
  const absl::StatusOr<metapb::ListCrossSlotReply> seen = scope.database.ListCrossSlot();
  if (!seen.ok()) return Retry("MetaUnavailable", seen.status());
  const api::Spread spread = cluster.sharing.spread;
  const bool splits = spread == api::Spread::kAll ||
                      (spread == api::Spread::kUnset && !shard::IsDatabase0Pinned(*scope.catalog));
  scope.many_cross_group = cluster.shard_groups > 1 && splits && seen->many_atomic();
  const Commands known = record == nullptr ? Commands() : RecordedCommands(scope, *record);
  const Commands used = WithCounted(known, *seen);
  if (used != known) {
    return ApplyAll(scope, {resources::CrossGroupRecord(cluster, scope.cluster_id, used)});
  }
  // Meta forgets only what the store shows, because the next record is made from that.
  if (seen->remembered().empty()) return Done();
  const absl::Status status =
      scope.database.ForgetCommands({seen->remembered().begin(), seen->remembered().end()});
  return status.ok() ? Done() : Retry("MetaUnavailable", status);
}

// The store may not show the record yet, so this asks the API server.
Outcome CheckRecordedCommands(Scope& scope) {
  if (!NeedsCrossGroupCheck(scope)) return Done();
  const absl::StatusOr<kube::Json> record =
      scope.api.Get(kube::kConfigMap, scope.cluster.ns, resources::CrossGroupName(scope.cluster));
  if (absl::IsNotFound(record.status())) return Done();
  if (!record.ok()) return Retry(ScalingReason(scope), record.status());
  return Hold(scope, RecordedCommands(scope, *record));
}

Outcome CheckCountedCommands(Scope& scope) {
  if (!NeedsCrossGroupCheck(scope)) return Done();
  const absl::StatusOr<metapb::ListCrossSlotReply> seen = scope.database.ListCrossSlot();
  if (!seen.ok()) return Retry(ScalingReason(scope), seen.status());
  Outcome held = Hold(scope, WithCounted({}, *seen));
  return !held.done() || seen->complete() ? held : AwaitProxies(scope);
}

}  // namespace kdb::tasks
