#include "operator/controller/events.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "operator/controller/backup_health.h"
#include "operator/controller/conditions.h"
#include "operator/controller/rescue/rescue_status.h"
#include "operator/controller/role/role_status.h"
#include "operator/controller/security.h"
#include "operator/tasks/database0_pins.h"
#include "operator/tasks/jobs.h"

namespace kdb::controller {
namespace {

using kube::TextAt;

// In a healthy installation, pods wait for their volumes, and the proxies get ready last.
bool IsUsualAtFirst(const tasks::Scope& scope, const std::string& reason) {
  constexpr int64_t kInstallationSeconds = 300;
  const int64_t age_s = scope.wall_millis / 1000 - tasks::SecondsAt(scope.cluster.created, "");
  return (reason == "Unschedulable" || reason == "ProxiesUnavailable") &&
         age_s < kInstallationSeconds;
}

std::optional<Event> ReadyEvent(const tasks::Scope& scope, const tasks::Outcome& outcome,
                                const kube::Json& status) {
  const api::Cluster& cluster = scope.cluster;
  const kube::Json& ready = ConditionIn(status, "Ready");
  const std::string reason = TextAt(ready, "/reason");
  if (reason == TextAt(ConditionIn(cluster.status, "Ready"), "/reason")) return std::nullopt;
  const bool was_standby = TextAt(ConditionIn(cluster.status, "Available"), "/reason") == "Standby";
  const bool passing = (outcome.kind == tasks::Outcome::Kind::kWait && reason == outcome.reason) ||
                       IsUsualAtFirst(scope, reason) ||
                       (was_standby && reason == "ProxiesUnavailable");
  return Event{TextAt(ready, "/status") != "True" && !passing, reason, TextAt(ready, "/message")};
}

constexpr char kOrderHint[] =
    ". With several groups, pipelined commands on different keys can run out of order "
    "(docs/sharding.md#order-in-a-pipeline)";

bool OneGroupHasAllSlots(const kube::Json& status) {
  const kube::Json& groups = kube::PartAt(status, "/groups");
  return std::count_if(groups.begin(), groups.end(), [](const kube::Json& group) {
           return !TextAt(group, "/slots").empty();
         }) == 1;
}

std::optional<Event> ScalingEvent(const api::Cluster& cluster, const tasks::Outcome& outcome,
                                  const kube::Json& status) {
  const std::string reason = TextAt(status, "/scaling/reason");
  if (reason == cluster.scaling || reason == tasks::kMovingSlots) return std::nullopt;
  const std::string count = fmt::format("shards.count is {}", cluster.shard_groups);
  if (!reason.empty()) {
    const bool first_split = reason == "ScalingOut" && OneGroupHasAllSlots(status);
    return Event{outcome.kind == tasks::Outcome::Kind::kFail, reason,
                 fmt::format("{}: {}{}", count, outcome.message, first_split ? kOrderHint : "")};
  }
  if (cluster.scaling == tasks::kMovingSlots || status.contains("demotion")) return std::nullopt;
  return Event{false, "Scaled", count + ", and the cluster has that many groups"};
}

// The status has no field for these warnings, so a new operator may repeat each of them once.
struct AnnouncedWarnings {
  bool nopass = false;
  bool cross_group = false;
  bool split = false;
  bool floor = false;
};

std::optional<Event> NopassEvent(const tasks::Scope& scope) {
  const bool warns = scope.memory.nopass_ignored;
  if (std::exchange(scope.memory.Of<AnnouncedWarnings>().nopass, warns) || !warns)
    return std::nullopt;
  return Event{true, "NopassIgnored", kNopassIgnored};
}

std::optional<Event> RoundsEvent(const tasks::Scope& scope, const tasks::Outcome& scaling) {
  const bool warns = scope.many_cross_group && !scaling.done();
  if (std::exchange(scope.memory.Of<AnnouncedWarnings>().cross_group, warns) || !warns)
    return std::nullopt;
  return Event{true, "ManyCrossGroupCommands", kManyCrossGroup};
}

std::optional<Event> SplitEvent(const tasks::Scope& scope) {
  if (!scope.catalog) return std::nullopt;
  const bool warns = tasks::Database0StaysSplit(scope);
  if (std::exchange(scope.memory.Of<AnnouncedWarnings>().split, warns) || !warns)
    return std::nullopt;
  return Event{true, "Database0Split",
               "spec.shards.spread is Databases, but database 0 is in several groups already, and "
               "stays there. To gather it, run `kdbctl shard move GROUP 0-1023` and `kdbctl "
               "rebalance --only-databases`"};
}

std::optional<Event> FloorEvent(const tasks::Scope& scope) {
  const bool warns = !scope.floor.done();
  if (std::exchange(scope.memory.Of<AnnouncedWarnings>().floor, warns) || !warns)
    return std::nullopt;
  return Event{true, scope.floor.reason, scope.floor.message};
}

std::optional<Event> BackupEvent(const api::Cluster& cluster, const kube::Json& status) {
  const kube::Json& healthy = ConditionIn(status, "BackupHealthy");
  const kube::Json& before = ConditionIn(cluster.status, "BackupHealthy");
  const std::string reason = TextAt(healthy, "/reason");
  if (reason == TextAt(before, "/reason")) return std::nullopt;
  if (reason == kNoStore && !before.is_null()) {
    return Event{true, "BackupsStopped",
                 "spec.backup has no store any more, so backups, the archive and their alerts have "
                 "stopped. If that is a mistake, set spec.backup.store again"};
  }
  // A new cluster has no backup at first, and Ready tells of its creation and hibernation.
  const bool worse = TextAt(before, "/status") == "True" && TextAt(healthy, "/status") == "False";
  if (!worse && !reason.ends_with("Failed")) return std::nullopt;
  return Event{true, reason, TextAt(healthy, "/message")};
}

std::optional<Event> GrowthEvent(const api::Cluster& cluster, const kube::Json& status) {
  const kube::Json& room = ConditionIn(status, "RoomToGrow");
  const std::string reason = TextAt(room, "/reason");
  const bool warns = TextAt(room, "/status") == "False";
  if (reason == TextAt(ConditionIn(cluster.status, "RoomToGrow"), "/reason") ||
      (!warns && reason != "GrowingVolumes")) {
    return std::nullopt;
  }
  return Event{warns, reason, TextAt(room, "/message")};
}

std::optional<Event> RestoreEvent(const api::Cluster& cluster, const kube::Json& status) {
  const kube::Json& restored = kube::PartAt(status, "/restored");
  const std::string caveat = RestoreCaveat(restored);
  if (caveat.empty() || cluster.status.contains("restored")) return std::nullopt;
  const bool kept = kube::At<bool>(restored, "/keptVolumes", false);
  return Event{true, kept ? "KeptVolumes" : "RestoredWithWarnings", caveat};
}

// The end of a rescue also makes its token useless, which needs no second Event.
std::optional<Event> RescueEvent(const api::Cluster& cluster, const kube::Json& status) {
  const auto is_new = [&](const char* field) {
    const std::string text = TextAt(status, field);
    return !text.empty() && text != TextAt(cluster.status, field);
  };
  if (is_new("/rescue/ended")) {
    return Event{true, "Rescued", RescueSummary(kube::PartAt(status, "/rescue"))};
  }
  if (!is_new("/rescue/ignored")) return std::nullopt;
  return Event{true, "RescueIgnored", TextAt(status, "/rescue/ignored")};
}

std::optional<Event> ImportEvent(const api::Cluster& cluster, const kube::Json& status) {
  const std::string phase = TextAt(status, "/import/phase");
  const std::string message = TextAt(status, "/import/message");
  const std::string reason = TextAt(status, "/import/reason");
  if (!reason.empty() && reason != TextAt(cluster.status, "/import/reason")) {
    return Event{true, reason, message};
  }
  if (phase == TextAt(cluster.status, "/import/phase")) return std::nullopt;
  if (phase == "ClientsMayMove") return Event{false, phase, message};
  if (phase != "Switched" && phase != "Failed") return std::nullopt;
  return Event{phase == "Failed", "Import" + phase, message};
}

// Removing the source deletes only the Job, and nothing else renews the source's pause.
std::optional<Event> AbandonedImportEvent(const api::Cluster& cluster) {
  const kube::Json& before = kube::PartAt(cluster.status, "/import");
  const std::string source = TextAt(before, "/from");
  const std::string phase = TextAt(before, "/phase");
  if (phase.empty() || phase == "Switched" || phase == "Skipped" || phase == "Abandoned" ||
      (cluster.live_import && cluster.live_import->IsDescribedBy(before))) {
    return std::nullopt;
  }
  if (phase == "Pending" && TextAt(before, "/reason") == tasks::kUpgradeNeeded) return std::nullopt;
  if (!kube::At<bool>(before, "/clientsMayMove", false)) {
    return Event{
        true, "ImportUnfinished",
        "the import from " + source +
            " has stopped, and may have left data and an expiry "
            "pause. To remove them, set spec.import.from to that address, databases to \"" +
            TextAt(before, "/databases") + "\" and step to Abandon"};
  }
  if (phase == "Failed") return std::nullopt;
  return Event{true, "ImportAbandoned",
               "clients were told to move, but spec.import no longer names that import from " +
                   source +
                   ". The source's write pause ends, and nothing copies writes in either "
                   "direction: point all clients at one side now"};
}

std::optional<Event> UpgradeEvent(const api::Cluster& cluster, const kube::Json& status) {
  const bool was_open = !kube::At<bool>(cluster.status, "/upgrade/finalized", true);
  if (!was_open || !kube::At<bool>(status, "/upgrade/finalized", false)) return std::nullopt;
  // A rollback also ends an upgrade, and leaves the feature version as it was.
  if (kube::At<uint32_t>(status, "/featureVersion", 0) ==
      kube::At<uint32_t>(cluster.status, "/featureVersion", 0))
    return std::nullopt;
  return Event{false, "UpgradeFinalized", TextAt(status, "/upgrade/message")};
}

void AddSharingEvents(const api::Cluster& cluster, const kube::Json& status,
                      std::vector<Event>* events) {
  for (const char* type : {"DatabasesLimited", "Balanced"}) {
    const kube::Json& condition = ConditionIn(status, type);
    const std::string reason = TextAt(condition, "/reason");
    const bool passing = reason == "AboveMean" || reason == tasks::kMovingSlots;
    if (TextAt(condition, "/status") == "False" && !passing &&
        reason != TextAt(ConditionIn(cluster.status, type), "/reason")) {
      events->push_back({true, reason, TextAt(condition, "/message")});
    }
  }
  const kube::Json& announced = kube::PartAt(cluster.status, "/balance/moves");
  for (const kube::Json& move : kube::PartAt(status, "/balance/moves")) {
    if (std::find(announced.begin(), announced.end(), move) != announced.end()) continue;
    events->push_back({false, "BalancingSlots", TextAt(move, "/message")});
  }
}

}  // namespace

std::vector<Event> EventsOf(const tasks::Scope& scope, const tasks::Pass& pass,
                            const kube::Json& status) {
  const api::Cluster& cluster = scope.cluster;
  const tasks::Outcome scaling = pass.Worst(tasks::Concern::kScaling);
  std::vector<Event> events;
  for (const auto& event :
       {ReadyEvent(scope, pass.Worst(tasks::Concern::kHealth), status),
        ScalingEvent(cluster, scaling, status), RoundsEvent(scope, scaling), SplitEvent(scope),
        BackupEvent(cluster, status), RestoreEvent(cluster, status), RescueEvent(cluster, status),
        ImportEvent(cluster, status), AbandonedImportEvent(cluster), NopassEvent(scope),
        FloorEvent(scope), UpgradeEvent(cluster, status), GrowthEvent(cluster, status)}) {
    if (event) events.push_back(*event);
  }
  AddSharingEvents(cluster, status, &events);
  AddRoleEvents(cluster, status, &events);
  return events;
}

kube::Json EventObject(const api::Cluster& cluster, const Event& event, const std::string& suffix,
                       const std::string& now) {
  return {{"apiVersion", "v1"},
          {"kind", "Event"},
          {"metadata", {{"name", cluster.name + "." + suffix}, {"namespace", cluster.ns}}},
          {"involvedObject",
           {{"apiVersion", kube::kCluster.version},
            {"kind", kube::kCluster.name},
            {"name", cluster.name},
            {"namespace", cluster.ns},
            {"uid", cluster.uid}}},
          {"type", event.warning ? "Warning" : "Normal"},
          {"reason", event.reason},
          {"message", event.message},
          {"source", {{"component", "kdb-operator"}}},
          {"firstTimestamp", now},
          {"lastTimestamp", now},
          {"count", 1}};
}

}  // namespace kdb::controller
