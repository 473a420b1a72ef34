// Meta knows only what the running servers have counted, so any restart would end a hold. The
// ConfigMap NAME-cross-group keeps the commands while one group has all slots. It outlives the
// KDBCluster, as the volumes do.
#include <fmt/format.h>

#include <set>
#include <string>

#include "absl/strings/str_split.h"
#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/scaling_checks.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

using Commands = std::set<std::string>;

// The record of an earlier cluster of this name does not count.
Commands RecordedCommands(const Scope& scope, const kube::Json& record) {
  if (kube::TextAt(record, "/data/clusterID") != scope.cluster_id) return {};
  return absl::StrSplit(kube::TextAt(record, "/data/commands"), '\n', absl::SkipEmpty());
}

Commands AtomicCommands(const metapb::ListCrossSlotReply& seen) {
  Commands commands;
  for (const metapb::CrossSlotCount& count : seen.counts()) {
    if (count.atomic() && count.count() > 0) commands.insert(count.command());
  }
  return commands;
}

bool NeedsCrossGroupCheck(const Scope& scope) {
  return !scope.cluster.allow_cross_group && scope.cluster.shard_groups > 1 &&
         SlotOwners(*scope.catalog).size() <= 1;
}

// The counts stay out of the message: they change all the time.
Outcome HoldFor(const Scope& scope, const Commands& commands) {
  if (commands.empty()) return Done();
  return Fail("CrossGroupCommands",
              fmt::format("clients have used keys of several slots in: {}. With more than one "
                          "group, these commands can fail with CROSSSLOT. Set "
                          "spec.shards.allowCrossGroup to scale out anyway. Or give such keys a "
                          "common {{tag}}, reset the counts that `kdbctl rebalance --dry-run` "
                          "shows, and then delete the ConfigMap {}",
                          fmt::join(commands, ", "), resources::CrossGroupName(scope.cluster)));
}

}  // namespace

Outcome RecordCrossGroup(Scope& scope) {
  if (!scope.moves || scope.cluster_id.empty() || scope.roster.founding) return Done();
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
  const Commands known = record == nullptr ? Commands() : RecordedCommands(scope, *record);
  Commands commands = AtomicCommands(*seen);
  commands.insert(known.begin(), known.end());
  if (commands == known) return Done();
  return ApplyAll(scope, {resources::CrossGroupRecord(cluster, scope.cluster_id, commands)});
}

// The store may not show the record yet, so this asks the API server.
Outcome CheckRecordedCommands(Scope& scope) {
  if (!NeedsCrossGroupCheck(scope)) return Done();
  const absl::StatusOr<kube::Json> record =
      scope.api.Get(kube::kConfigMap, scope.cluster.ns, resources::CrossGroupName(scope.cluster));
  if (record.ok()) return HoldFor(scope, RecordedCommands(scope, *record));
  return absl::IsNotFound(record.status()) ? Done() : Retry(ScalingReason(scope), record.status());
}

Outcome CheckCountedCommands(Scope& scope) {
  if (!NeedsCrossGroupCheck(scope)) return Done();
  const absl::StatusOr<metapb::ListCrossSlotReply> seen = scope.database.ListCrossSlot();
  if (!seen.ok()) return Retry(ScalingReason(scope), seen.status());
  Outcome held = HoldFor(scope, AtomicCommands(*seen));
  if (!held.done() || seen->complete()) return held;
  return Wait(ScalingReason(scope), "waiting for the proxies to report their commands to meta");
}

}  // namespace kdb::tasks
