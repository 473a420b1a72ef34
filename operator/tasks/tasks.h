// The tasks of a pass, in their order. Each task looks at what exists, makes one step towards the
// spec, and may be repeated at any time: the operator can end after any call.
#pragma once

#include <array>
#include <string_view>

#include "operator/tasks/outcome.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// With deletionPolicy Delete, delays the cluster's deletion until its data is deleted.
Outcome KeepFinalizer(Scope& scope);
// Issues, copies, renews and repairs certificates. It calls no server, so it cannot be locked out.
Outcome KeepCertificates(Scope& scope);
// Decides which TLS the pod templates get in this pass, and how the operator dials.
Outcome ChooseTls(Scope& scope);
// Asks all servers and meta for their state, and decides which groups the cluster should have.
Outcome AskServers(Scope& scope);
// Checks the floor, and decides which image all pods and Jobs get in this pass: spec.image, unless
// its release does not fit the data.
Outcome ChooseImage(Scope& scope);
// Decides which size each group's new volumes get: that of its present ones, if that is larger.
Outcome KeepGrownSizes(Scope& scope);
// Finds the groups that have lost their majority, and judges the token of spec.rescue.
Outcome FindOutage(Scope& scope);
// Makes the new groups of a rescue as large as the lost groups.
Outcome SizeRescueTargets(Scope& scope);
// Finds the running activities, which activities.h lets overlap or not.
Outcome FindActivities(Scope& scope);
// Records the commands that would fail across groups, before a restart resets their counts.
Outcome RecordCrossGroup(Scope& scope);
// Applies or deletes the NetworkPolicies.
Outcome KeepNetworkPolicy(Scope& scope);
// Gives the operator's labels to the claims of members that lack them.
Outcome AdoptClaims(Scope& scope);
// Applies the objects of meta and of the core groups.
Outcome ApplyServers(Scope& scope);
// Deletes the PodDisruptionBudgets if spec.disruptionBudgets is false.
Outcome DeleteUnwantedBudgets(Scope& scope);
// Runs the Job of spec.restore. Is done when Bootstrap may record or found the cluster.
Outcome RestoreData(Scope& scope);
// Keeps the replayer of a standby running. Is done once the standby has a recovery point.
Outcome KeepReplayer(Scope& scope);
// Is done when Bootstrap may run: the cluster is no standby, or its replayer has bootstrapped it.
Outcome AwaitStandby(Scope& scope);
// Generates the password once, and reads it.
Outcome KeepPassword(Scope& scope);
Outcome ApplyProxies(Scope& scope);
Outcome ApplyConnection(Scope& scope);
// Publishes a changed password once the proxies have had time to load it.
Outcome ChangePassword(Scope& scope);
// Grows volumes to the size in the spec, and then makes their StatefulSet anew with that size.
Outcome GrowVolumes(Scope& scope);
// Grows the volumes of a shard group whose disks fill up, as far as maxSize allows.
Outcome GrowFullVolumes(Scope& scope);
// Waits for the pods of a hibernating cluster to go.
Outcome Hibernate(Scope& scope);
// Recreates the pods that are not ready, if another template or spread may help.
Outcome RenewStuckPods(Scope& scope);
// Deletes the pods on lost nodes that hold no member: proxies, and servers that have left.
Outcome DeleteLostPods(Scope& scope);
// Founds the cluster, once in the life of its volumes.
Outcome Bootstrap(Scope& scope);
// Fails while a group has no majority and nobody has accepted its rescue.
Outcome ReportOutage(Scope& scope);
// Adds the groups and runs the Job of spec.rescue. Is done when no rescue is asked for or under
// way.
Outcome RescueGroups(Scope& scope);
// Is done when the catalog is known, and is of this namespace.
Outcome RequireCatalog(Scope& scope);
// Requests or withdraws the promotion of spec.standby.promote, and waits for any promotion.
Outcome KeepPromotion(Scope& scope);
// Demotes the cluster once for each spec.demote, and waits for the final recovery point.
Outcome KeepDemotion(Scope& scope);
// Deletes the replayer and its PVC after the promotion.
Outcome RemoveReplayer(Scope& scope);
// Finds the logins that a promotion would change.
Outcome CompareLogins(Scope& scope);
// Restarts a proxy that a rescue waits for, because it keeps an old catalog.
Outcome RestartOldProxies(Scope& scope);
// Deletes the objects of rescued groups, except their claims.
Outcome RemoveRescuedGroups(Scope& scope);
// Joins the first groups of a new cluster, and gives them even shares of the slots.
Outcome AssignSlots(Scope& scope);
// Switches meta's balancer on or off, and pauses it while the cluster changes.
Outcome KeepBalance(Scope& scope);
// Sets the limits of spec.databases, and removes those that have left it.
Outcome KeepLimits(Scope& scope);
// Makes a member of a server that lost its volume or was added, and removes surplus members.
Outcome KeepMembers(Scope& scope);
// Deletes the claim and pod of a member that is quarantined or whose node is lost.
Outcome RepairMembers(Scope& scope);
// Deletes the claims of servers that are no members any more.
Outcome DeleteSurplusClaims(Scope& scope);
// Restarts servers that run an old template: one by one, leaders last.
Outcome RestartServers(Scope& scope);
// With spec.moveMembers, replaces members whose volumes have another class or size.
Outcome MoveToNewVolumes(Scope& scope);
// With spec.moveMembers, moves pods until the cluster can do without any one node or zone.
Outcome SpreadPods(Scope& scope);
// Deletes the placeholders that no task has asked for.
Outcome WithdrawPlaceholders(Scope& scope);
// Is done when the templates have the last step of switching TLS on or off.
Outcome AwaitTls(Scope& scope);
// Makes the next step of a change of the CA, once all pods have loaded the last one.
Outcome RotateAuthority(Scope& scope);
// Makes the catalog's declared users those of the KDBUsers and the ACL file, and writes the status
// of each KDBUser.
Outcome KeepUsers(Scope& scope);
// Fails while the pods keep another image than spec.image. Other failed tasks are reported first.
Outcome ReportRefusedImage(Scope& scope);
// Applies or deletes the CronJobs and the archive of spec.backup.
Outcome KeepBackups(Scope& scope);
// Runs the Job of one KDBBackup at a time, and writes the status of each.
Outcome RunRequestedBackups(Scope& scope);
// Finds out from the Jobs and the archive what can be restored.
Outcome ReadBackups(Scope& scope);
// Finds out the phase and the lag of spec.import.
Outcome ReadImport(Scope& scope);
// Starts, replaces or deletes the Job of spec.import, and passes the step on to its pod.
Outcome KeepImport(Scope& scope);
// Creates and joins the groups that a higher count asks for.
Outcome AddGroups(Scope& scope);
// Tells meta which groups share the slots, and follows the moves.
Outcome SpreadSlots(Scope& scope);
// Retires unwanted groups that never joined, and deletes the objects of retired groups.
Outcome RemoveGroups(Scope& scope);
// Moves one shard leader into the preferred zone, or away from a node that has too many.
Outcome BalanceLeaders(Scope& scope);
// Labels and annotates the objects that outlive the cluster.
Outcome TidyObjects(Scope& scope);

// Where a task's outcome shows.
enum class Concern {
  kHealth,   // in the conditions Ready and Progressing
  kScaling,  // in Progressing only: the cluster serves as before
  kBackups,  // in BackupHealthy only
  kTuning,   // in the log, and in the task's own part of the status if it has one
};

struct Task {
  std::string_view name;
  Outcome (*run)(Scope& scope);
  // Earlier tasks. This one is skipped unless all of them are done in the same pass.
  std::array<std::string_view, 4> needs = {};
  Concern concern = Concern::kHealth;
  bool needs_pods = false;     // it is skipped while the cluster hibernates
  bool looks = false;          // it also runs while the cluster is paused, and changes nothing then
  bool needs_primary = false;  // it is skipped in a standby and in a demoted cluster
};

constexpr Task OnPrimary(Task task) {
  task.needs_primary = true;
  return task;
}

inline constexpr Task kTasks[] = {
    {"finalizer", KeepFinalizer},
    {.name = "certificates", .run = KeepCertificates, .looks = true},
    {.name = "tls", .run = ChooseTls, .looks = true},
    {.name = "servers", .run = AskServers, .looks = true},
    {.name = "image", .run = ChooseImage, .looks = true},
    {.name = "sizes", .run = KeepGrownSizes, .looks = true},
    {.name = "outage", .run = FindOutage, .looks = true},
    {.name = "targets", .run = SizeRescueTargets, .looks = true},
    {.name = "activities", .run = FindActivities, .looks = true},
    OnPrimary({"commands", RecordCrossGroup, {"finalizer"}, Concern::kTuning}),
    {"policy", KeepNetworkPolicy, {"finalizer"}},
    {"claims", AdoptClaims, {"finalizer"}},
    {"objects", ApplyServers, {"finalizer", "image"}},
    {"budgets", DeleteUnwantedBudgets, {"finalizer"}},
    {"restore", RestoreData, {"finalizer", "image"}},
    {"replayer", KeepReplayer, {"finalizer", "image"}},
    {"standby", AwaitStandby, {"finalizer"}, Concern::kHealth, true},
    {"password", KeepPassword, {"finalizer"}},
    {"proxies", ApplyProxies, {"password", "image"}},
    {"connection", ApplyConnection, {"password"}},
    {"publish", ChangePassword, {"connection"}, Concern::kTuning, true},
    {"volumes", GrowVolumes, {"finalizer", "image"}},
    {"growth", GrowFullVolumes, {"finalizer", "claims"}, Concern::kTuning, true},
    {"hibernate", Hibernate, {"finalizer"}},
    {"stuck", RenewStuckPods, {"finalizer", "claims", "image"}, Concern::kHealth, true},
    {"lost", DeleteLostPods, {"finalizer"}},
    {"bootstrap",
     Bootstrap,
     {"finalizer", "servers", "restore", "standby"},
     Concern::kHealth,
     true},
    {.name = "majority", .run = ReportOutage, .looks = true},
    {"catalog", RequireCatalog, {"bootstrap"}},
    {"promotion", KeepPromotion, {"catalog"}, Concern::kTuning},
    {"demotion", KeepDemotion, {"catalog"}, Concern::kTuning},
    {"promoted", RemoveReplayer, {"finalizer"}, Concern::kTuning},
    {.name = "logins", .run = CompareLogins, .concern = Concern::kTuning, .looks = true},
    {"rescue", RescueGroups, {"finalizer", "image", "outage"}},
    {"stale", RestartOldProxies, {"catalog"}},
    {"rescued", RemoveRescuedGroups, {"catalog"}},
    {"slots", AssignSlots, {"catalog"}},
    OnPrimary({"limits", KeepLimits, {"slots"}, Concern::kTuning}),
    {"members", KeepMembers, {"catalog", "outage"}},
    {"repair", RepairMembers, {"catalog", "outage", "claims", "image"}},
    {"surplus", DeleteSurplusClaims, {"objects", "catalog"}},
    {"restart", RestartServers, {"objects", "slots", "claims"}},
    {"storage", MoveToNewVolumes, {"catalog", "outage", "claims", "image"}},
    {"placement", SpreadPods, {"storage", "volumes", "objects"}},
    {"placeholders", WithdrawPlaceholders, {"finalizer"}},
    OnPrimary({"balance", KeepBalance, {"catalog"}, Concern::kTuning}),
    {"switch", AwaitTls, {"finalizer"}},
    {"rotation", RotateAuthority, {"finalizer", "certificates"}, Concern::kTuning},
    OnPrimary({"users", KeepUsers, {"catalog"}}),
    {"refusal", ReportRefusedImage, {"finalizer"}},
    {"backups", KeepBackups, {"finalizer", "image"}, Concern::kBackups},
    {"requests", RunRequestedBackups, {"finalizer", "image"}, Concern::kTuning},
    {.name = "results", .run = ReadBackups, .concern = Concern::kBackups, .looks = true},
    {.name = "lag", .run = ReadImport, .concern = Concern::kTuning, .looks = true},
    {"import", KeepImport, {"finalizer", "image"}, Concern::kTuning},
    OnPrimary({"add", AddGroups, {"objects", "proxies", "slots", "rescue"}, Concern::kScaling}),
    OnPrimary(
        {"spread", SpreadSlots, {"objects", "proxies", "slots", "rescue"}, Concern::kScaling}),
    OnPrimary({"remove", RemoveGroups, {"catalog", "rescue"}, Concern::kScaling}),
    {"leaders", BalanceLeaders, {"outage", "members"}, Concern::kTuning},
    {"tidy", TidyObjects, {"objects", "proxies"}, Concern::kTuning},
};

}  // namespace kdb::tasks
