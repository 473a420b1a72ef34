// Judges where pods run. Clients must still be served without any one node, or any one zone.
#pragma once

#include <optional>
#include <string>
#include <vector>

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
// A majority needs three zones to survive the loss of one. With fewer, zones do not count.
bool HasThreeZones(const Scope& scope);

struct WeakPlace {
  std::string name;
  int pods = 0;
};
// Returns a place without which too few of the team are left.
std::optional<WeakPlace> FindWeakPlace(const Scope& scope, const Team& team, Domain domain);

}  // namespace kdb::tasks
