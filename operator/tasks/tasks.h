// The tasks of a pass, in their order. Each task looks at what exists, makes one step towards the
// spec, and may be repeated at any time: the operator can end after any call.
#pragma once

#include <array>
#include <string_view>

#include "operator/tasks/outcome.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Asks all servers and meta for their state, and decides which groups the cluster should have.
Outcome AskServers(Scope& scope);
// Delays the cluster's deletion until its data is treated as the deletionPolicy says.
Outcome KeepFinalizer(Scope& scope);
// Applies the settings and the objects of meta and of the core groups.
Outcome ApplyServers(Scope& scope);
// Makes sure that the password exists, and applies the proxies' objects.
Outcome ApplyProxies(Scope& scope);
// Grows volumes to the size in the spec.
Outcome GrowVolumes(Scope& scope);
// Gives the new template to pods that cannot run with their old one. That loses nothing.
Outcome RenewStuckPods(Scope& scope);
// Founds the cluster, once in the life of its volumes.
Outcome Bootstrap(Scope& scope);
// Is done when the catalog is known.
Outcome RequireCatalog(Scope& scope);
// Joins the first groups of a new cluster, and gives them even shares of the slots.
Outcome AssignSlots(Scope& scope);
// Makes a member of a server that lost its volume, or that was added.
Outcome KeepMembers(Scope& scope);
// Restarts servers that run an old template: one by one, leaders last.
Outcome RestartServers(Scope& scope);
// Creates and joins the groups that a higher count asks for.
Outcome AddGroups(Scope& scope);
// Tells meta which groups share the slots, and follows the moves.
Outcome SpreadSlots(Scope& scope);
// Retires unwanted groups that never joined, and deletes the objects of retired groups.
Outcome RemoveGroups(Scope& scope);
// Moves one shard leader away from a node that has too many.
Outcome BalanceLeaders(Scope& scope);

// Where a task's outcome shows.
enum class Concern {
  kHealth,   // in the conditions Ready and Progressing
  kScaling,  // in Progressing only: the cluster serves as before
  kTuning,   // in the log only
};

struct Task {
  std::string_view name;
  Outcome (*run)(Scope& scope);
  // Earlier tasks. This one is skipped unless all of them are done in the same pass.
  std::array<std::string_view, 3> needs = {};
  Concern concern = Concern::kHealth;
};

inline constexpr Task kTasks[] = {
    {"servers", AskServers},
    {"finalizer", KeepFinalizer},
    {"objects", ApplyServers, {"finalizer"}},
    {"proxies", ApplyProxies, {"finalizer"}},
    {"volumes", GrowVolumes, {"finalizer"}},
    {"stuck", RenewStuckPods, {"finalizer"}},
    {"bootstrap", Bootstrap, {"finalizer"}},
    {"catalog", RequireCatalog, {"bootstrap"}},
    {"slots", AssignSlots, {"catalog"}},
    {"members", KeepMembers, {"catalog"}},
    {"restart", RestartServers, {"objects", "slots"}},
    {"add", AddGroups, {"objects", "proxies", "slots"}, Concern::kScaling},
    {"spread", SpreadSlots, {"objects", "proxies", "slots"}, Concern::kScaling},
    {"remove", RemoveGroups, {"catalog"}, Concern::kScaling},
    {"leaders", BalanceLeaders, {"members", "restart"}, Concern::kTuning},
};

}  // namespace kdb::tasks
