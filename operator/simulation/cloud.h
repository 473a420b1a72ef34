// Draws what managed Kubernetes adds: zones, small nodes, policies, quotas and delays.
#pragma once

#include "operator/simulation/disturbances.h"

namespace kdb::simulation {

struct Installation {
  uint64_t nodes;
  std::string default_class;
  Json spec;
};

// Prepares a world without objects, and changes the installation so that it fits there.
void DrawCloud(World& world, Random& random, Installation& installation);
// Like Disturb. Some of these disturbances end by themselves, many minutes later.
Disturbance DisturbCloud(const Stage& stage);

void SetZoneReady(World& world, const std::string& zone, bool ready);
// Other tenants take all CPU that the node has left, except `spare_millicores`.
void CrowdNode(World& world, const std::string& node, int spare_millicores = 0);

}  // namespace kdb::simulation
