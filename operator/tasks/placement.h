// Judges where pods run. Clients must still be served without any one node, or any one zone.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "operator/resources/spread.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// A group of servers, or the proxies.
struct Team {
  std::optional<uint64_t> gid;  // nothing: the proxies
  int size = 0;
  int needed = 0;                       // this many must work
  std::vector<kube::Object> pods = {};  // those that work
  std::string missing = {};             // a pod that does not
};

// Meta, the shard groups that Ready is about, and the proxies.
std::vector<Team> TeamsOf(const Scope& scope);

enum class Domain { kNode, kZone };

// Returns the node's name or its zone; empty: it has none.
std::string PlaceOf(const Scope& scope, const std::string& node, Domain domain);
// A majority needs three zones to survive the loss of one. With fewer, zones count only if
// spec.placement demands them.
bool ZonesCount(const Scope& scope);

struct WeakPlace {
  std::string name;
  int pods = 0;
};
// Returns a place without which too few of the team are left.
std::optional<WeakPlace> FindWeakPlace(const Scope& scope, const Team& team, Domain domain);

// Returns the spread that spec.placement asks of the group.
resources::Spread WantedSpread(const Scope& scope, uint64_t gid);
// Returns the spread for the group's template. A bound volume cannot follow its pod, so a tighter
// spread than `present` comes only when the members satisfy it.
resources::Spread ChooseSpread(const Scope& scope, uint64_t gid, const resources::Spread& present);

}  // namespace kdb::tasks
