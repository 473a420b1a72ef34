// Models kube-scheduler: its filters for resources, affinity, spread constraints and volumes, and
// its score for preferred anti-affinity. The model uses no code of the operator.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "operator/simulation/world.h"

namespace kdb::simulation {

// Gives a node to each pod that fits one, and a condition with the reasons to the other pods.
void SchedulePods(World& world);

// Some node could take the pod if the `absent` pods were gone. Volumes do not count.
bool WouldFit(const World& world, const Json& pod, const std::set<std::string>& absent);

// Returns a zone in which a new node could take the pod. The name is empty in a world without
// zones. Zones that are down do not count. `claim` is the PVC that the pod needs, or null.
std::optional<std::string> ZoneForNewNode(const World& world, const Json& pod, const Json* claim);

// The CPU that the node's pods request.
int UsedMillicores(const World& world, const std::string& node);

}  // namespace kdb::simulation
