#include "operator/controller/status.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <vector>

#include "operator/controller/backup_health.h"
#include "operator/controller/rescue/rescue_status.h"
#include "operator/controller/role/role_status.h"
#include "operator/controller/security.h"
#include "operator/controller/sharing_status.h"
#include "operator/controller/upgrade_status.h"
#include "operator/resources/names.h"
#include "operator/tasks/role/role.h"
#include "operator/tasks/storage/sizes.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/slot.h"

namespace kdb::controller {
namespace {

using kube::Json;
using tasks::Outcome;
using tasks::Scope;
using tasks::Server;

// Members that are a little behind are so at any moment: a status that said it would change always.
constexpr uint64_t kLagWorthTelling = 10'000;

std::string StateOf(const Scope& scope, const std::string& address, uint64_t id) {
  const Server* server = scope.At(address);
  if (server == nullptr || !server->status) return "unknown";
  return server->status->member_id() == id ? server->status->role() : "lost";
}

Json MemberJson(const Scope& scope, const catalog::Member& member) {
  Json json{{"id", member.id()},
            {"address", member.address()},
            {"state", StateOf(scope, member.address(), member.id())}};
  const Server* server = scope.At(member.address());
  if (server == nullptr) return json;
  const auto lag = scope.Lag(*server);
  if (lag.has_value()) json["lag"] = *lag < kLagWorthTelling ? 0 : *lag;
  return json;
}

const char* StateOfGroup(const catalog::Group& group) {
  if (group.state() == catalog::Group::ABANDONED) return "Abandoned";
  if (group.state() == catalog::Group::LEAVING) return "Leaving";
  return shard::HasJoined(group) ? "Joined" : "Joining";
}

Json GroupJson(const Scope& scope, const catalog::Group& group) {
  std::vector<shard::Slot> slots;
  for (const catalog::SlotRange& range : scope.catalog->slots()) {
    if (group.gid() == 0 || range.gid() != group.gid()) continue;
    for (uint32_t slot = range.first(); slot <= range.last(); ++slot) slots.push_back(slot);
  }
  Json json{{"gid", group.gid()}, {"leader", 0}, {"members", Json::array()}};
  json["state"] = StateOfGroup(group);
  if (group.gid() != 0) json["slots"] = shard::FormatSlots(slots);
  for (const Server* server : scope.Group(group.gid())) {
    if (server->Leads()) json["leader"] = server->status->member_id();
  }
  for (const catalog::Member& member : group.members()) {
    json["members"].push_back(MemberJson(scope, member));
  }
  return json;
}

Json Groups(const Scope& scope) {
  Json groups = Json::array();
  for (const catalog::Group* group : scope.AllGroups()) groups.push_back(GroupJson(scope, *group));
  for (uint64_t gid : scope.roster.waiting) {
    if (scope.FindGroup(gid) == nullptr) groups.push_back({{"gid", gid}, {"state", "Joining"}});
  }
  for (uint64_t gid : scope.roster.retired) groups.push_back({{"gid", gid}, {"state", "Retired"}});
  return groups;
}

// If its tasks did not run, scaling is where the last status had it.
Outcome Scaling(const Scope& scope, const tasks::Pass& pass) {
  Outcome outcome = pass.Worst(tasks::Concern::kScaling);
  if (!outcome.done() && scope.many_cross_group) {
    outcome.message += fmt::format(". Warning: {}", kManyCrossGroup);
  }
  const std::string& before = scope.cluster.scaling;
  if (!outcome.done() || before.empty() || !pass.SkippedAny(tasks::Concern::kScaling)) {
    return outcome;
  }
  if (scope.cluster.hibernate)
    return tasks::Deferred(before, "scaling continues when the cluster wakes");
  if (scope.demoted) return tasks::Done();  // the demotion has cancelled the slot migrations
  return tasks::Deferred(before,
                         scope.cluster.paused
                             ? "the operator is paused; slot migrations that have started continue"
                             : "scaling continues when the cluster is repaired");
}

// `summary` is a column of `kubectl get`.
Json ScalingJson(const Scope& scope, const Outcome& scaling) {
  const size_t left = scope.SlotsLeft();
  return {{"reason", scaling.reason},
          {"slotsLeft", left},
          {"summary",
           left == 0 ? scaling.reason : fmt::format("{}: {} slots left", scaling.reason, left)}};
}

Json ConditionJson(const Scope& scope, const std::string& type, const Condition& condition,
                   const std::string& now) {
  Json json{{"type", type},
            {"status", condition.status},
            {"reason", condition.reason},
            {"message", condition.message},
            {"observedGeneration", scope.cluster.generation},
            {"lastTransitionTime", now}};
  const Json& before = ConditionIn(scope.cluster.status, type);
  if (kube::TextAt(before, "/status") == condition.status) {
    json["lastTransitionTime"] = kube::TextAt(before, "/lastTransitionTime");
  }
  return json;
}

std::string Versions(const Scope& scope) {
  std::set<std::string> versions;
  for (const Server& server : scope.servers) {
    if (server.status) versions.insert(server.status->version());
  }
  return fmt::format("{}", fmt::join(versions, ", "));
}

std::string GrantedSize(const Scope& scope, const std::string& component) {
  return tasks::SizeText(tasks::GrantedBytes(scope, component));
}

std::string SecretInUse(const Scope& scope) {
  if (!scope.cluster.auth) return "";
  return scope.password.empty() ? kube::TextAt(scope.cluster.status, "/passwordSecret")
                                : scope.cluster.PasswordSecret();
}

std::string ProxySelector(const api::Cluster& cluster) {
  std::string selector;
  const Json labels = resources::Selector(cluster, "proxy");
  for (const auto& [key, value] : labels.items()) {
    selector += fmt::format("{}{}={}", selector.empty() ? "" : ",", key, value.get<std::string>());
  }
  return selector;
}

// A paused operator does not look at the restore, so the last status counts.
const Json& RestoredStatus(const Scope& scope) {
  return scope.restored.is_null() ? kube::PartAt(scope.cluster.status, "/restored")
                                  : scope.restored;
}

void AddBackups(const Scope& scope, const tasks::Pass& pass, const std::string& now, Json* status) {
  const Json& restored = RestoredStatus(scope);
  if (!restored.is_null()) (*status)["restored"] = restored;
  const Condition healthy = BackupHealthy(scope, pass.Worst(tasks::Concern::kBackups));
  (*status)["conditions"].push_back(ConditionJson(scope, "BackupHealthy", healthy, now));
  if (!scope.cluster.backup) return;
  Json backup = tasks::BackupStatus(scope.backups);
  if (!backup.is_null()) (*status)["backup"] = std::move(backup);
}

void AddSharing(const Scope& scope, const tasks::Pass& pass, const std::string& now, Json* status) {
  if (const auto limited = DatabasesLimited(scope, pass)) {
    (*status)["conditions"].push_back(ConditionJson(scope, "DatabasesLimited", *limited, now));
    (*status)["declaredDatabases"] = DeclaredDatabases(scope);
    if (Json held = HeldLimits(scope); !held.is_null()) (*status)["heldLimits"] = std::move(held);
  }
  if (const auto balanced = Balanced(scope, pass)) {
    (*status)["conditions"].push_back(ConditionJson(scope, "Balanced", *balanced, now));
  }
  if (Json balance = BalanceJson(scope); !balance.is_null())
    (*status)["balance"] = std::move(balance);
}

void AddImport(const Scope& scope, const std::string& now, Json* status) {
  if (scope.import_status.is_null()) return;
  (*status)["import"] = scope.import_status;
  (*status)["conditions"].push_back(
      ConditionJson(scope, "SourcePaused", SourcePaused(scope.import_status), now));
}

void AddRole(const Scope& scope, const tasks::Pass& pass, const std::string& now, Json* status) {
  for (const auto& [field, value] :
       {std::pair("standby", StandbyStatus(scope)), std::pair("demotion", DemotionStatus(scope)),
        std::pair("declaredDemotion", tasks::DeclaredDemotion(scope))}) {
    if (!value.is_null()) (*status)[field] = value;
  }
  if (const auto standby = StandbyCondition(scope, pass)) {
    (*status)["conditions"].push_back(ConditionJson(scope, "Standby", *standby, now));
  }
  if (const auto demoted = DemotedCondition(scope, pass)) {
    (*status)["conditions"].push_back(ConditionJson(scope, "Demoted", *demoted, now));
  }
}

// Only a server that answers counts, because the image may not run on another server's node.
void AddArchitectures(const Scope& scope, Json* status) {
  auto known = scope.cluster.architectures;
  for (const Server& server : scope.servers) {
    const bool counts = server.Leads() || (server.status && !known.contains(server.gid));
    const kube::Object pod = server.gid != 0 && counts ? scope.PodOf(server) : nullptr;
    if (pod == nullptr) continue;
    const auto node = scope.store.Get(kube::kNode, "", kube::TextAt(*pod, "/spec/nodeName"));
    const std::string name = node == nullptr ? "" : kube::LabelOf(*node, api::kArchitectureLabel);
    if (!name.empty()) known[server.gid] = name;
  }
  if (scope.catalog) {
    for (const uint64_t gid : scope.catalog->retired()) known.erase(gid);
  }
  const std::string& wanted = scope.cluster.architecture;
  for (const auto& [gid, name] : known) {
    // The first groups have no data until they join, so their pods can still follow the spec.
    const bool is_free = scope.roster.founding && scope.FindGroup(gid) == nullptr;
    if (is_free && !wanted.empty() && name != wanted) continue;
    (*status)["architectures"][std::to_string(gid)] = name;
  }
}

void AddUpgrade(const Scope& scope, Json* status) {
  if (scope.versions.groups != 0) (*status)["featureVersion"] = scope.versions.groups;
  if (!scope.working_image.empty()) (*status)["workingImage"] = scope.working_image;
  if (Json upgrade = UpgradeJson(scope); !upgrade.is_null()) {
    (*status)["upgrade"] = std::move(upgrade);
  }
}

void AddOperators(const Scope& scope, const Json& operators, const std::string& now, Json* status) {
  (*status)["operator"] = operators;
  if (!operators.contains("rival")) return;
  const Condition sole{
      "False", "OtherOperator",
      fmt::format("the operator in the namespace {} acts on this cluster, and the "
                  "one in {} waits: uninstall one, or give each its own namespaces",
                  kube::TextAt(operators, "/namespace"), kube::TextAt(operators, "/rival"))};
  (*status)["conditions"].push_back(ConditionJson(scope, "SoleOperator", sole, now));
}

}  // namespace

Json StatusOf(const Scope& scope, const tasks::Pass& pass, const std::string& now,
              const Json& operators, StallWatch& stall) {
  const Outcome outcome = pass.Worst(tasks::Concern::kHealth);
  const Outcome scaling = Scaling(scope, pass);
  Condition ready = Ready(scope, outcome);
  if (scope.cluster.restore && ready.reason == "Healthy") {
    const std::string caveat = RestoreCaveat(RestoredStatus(scope));
    if (!caveat.empty()) ready.message += "; " + caveat;
  }
  if (!scope.outage.ignored.empty()) ready.message += "; " + scope.outage.ignored;
  // A failure has its own advice, which comes first.
  if (!scope.floor.done() && outcome.kind != Outcome::Kind::kFail) {
    ready.message += "; " + scope.floor.message;
  }
  if (scope.cluster.paused) ready.message += " (paused: the operator changes nothing)";
  const Condition available = Available(scope, outcome);
  const Condition stalled = stall.Check(scope, ready, available, scaling, pass.Of("rotation"));
  const Condition progressing =
      Progressing(scope, outcome.done() ? RoleChange(pass) : outcome, scaling, ready);
  const auto healthy =
      std::count_if(scope.servers.begin(), scope.servers.end(),
                    [&](const Server& server) { return IsHealthy(scope, server); });
  const kube::Object proxies =
      scope.store.Get(kube::kDeployment, scope.cluster.ns, resources::ProxyName(scope.cluster));
  Json status{
      {"observedGeneration", scope.cluster.generation},
      {"proxyReplicas", proxies == nullptr ? 0 : kube::At<int>(*proxies, "/status/replicas", 0)},
      {"proxySelector", ProxySelector(scope.cluster)},
      {"members", fmt::format("{}/{}", healthy, scope.servers.size())},
      {"conditions",
       {ConditionJson(scope, "Ready", ready, now),
        ConditionJson(scope, "Available", available, now),
        ConditionJson(scope, "Progressing", progressing, now),
        ConditionJson(scope, "FaultTolerant", FaultTolerant(scope), now),
        ConditionJson(scope, "Secure", Secure(scope, pass), now),
        ConditionJson(scope, "Stalled", stalled, now)}},
      {"storage", {{"meta", GrantedSize(scope, "meta")}, {"shards", GrantedSize(scope, "shard")}}}};
  // A new KDBCluster takes a recorded id only if it finds that cluster's volumes.
  if (!scope.cluster_id.empty() && (scope.IsFounded() || !scope.cluster.cluster_id.empty())) {
    status["clusterID"] = scope.cluster_id;
  }
  if (std::string secret = SecretInUse(scope); !secret.empty()) status["passwordSecret"] = secret;
  if (std::string versions = Versions(scope); !versions.empty()) status["version"] = versions;
  if (!scaling.done()) status["scaling"] = ScalingJson(scope, scaling);
  if (Json tls = TlsStatus(scope); !tls.is_null()) status["tls"] = std::move(tls);
  if (!scope.cluster.tls.declared.is_null()) status["declaredTLS"] = scope.cluster.tls.declared;
  if (scope.catalog) status["groups"] = Groups(scope);
  if (Json outage = OutageStatus(scope); !outage.is_null()) status["outage"] = std::move(outage);
  if (Json rescue = RescueStatus(scope); !rescue.is_null()) status["rescue"] = std::move(rescue);
  if (const auto room = RoomToGrow(scope, pass)) {
    status["conditions"].push_back(ConditionJson(scope, "RoomToGrow", *room, now));
  }
  AddArchitectures(scope, &status);
  AddImport(scope, now, &status);
  AddRole(scope, pass, now, &status);
  AddBackups(scope, pass, now, &status);
  AddSharing(scope, pass, now, &status);
  AddUpgrade(scope, &status);
  AddOperators(scope, operators, now, &status);
  return status;
}

}  // namespace kdb::controller
