#include "operator/simulation/autoscaler.h"

#include "operator/simulation/pods.h"
#include "operator/simulation/scheduler.h"

namespace kdb::simulation {

void Autoscaler::Step() {
  if (!world_.autoscaler_delay) return;
  for (const std::string& node : world_.destroyed_nodes) {
    if (!removed_nodes_.insert(node).second) continue;
    world_.After(*world_.autoscaler_delay, [this, node] {
      world_.Note("the autoscaler removes " + node);
      world_.Delete(kube::kNode, node);
    });
  }
  for (const Json* pod : world_.All(kube::kPod)) {
    if (WhyUnschedulable(*pod).empty()) continue;
    const std::optional<std::string> zone =
        ZoneForNewNode(world_, *pod, world_.Find(kube::kVolumeClaim, MountedClaim(*pod)));
    if (!zone || !growing_zones_.insert(*zone).second) continue;
    world_.After(*world_.autoscaler_delay, [this, zone = *zone] {
      growing_zones_.erase(zone);
      if (!world_.down_zones.contains(zone))
        world_.Note("the autoscaler adds " + world_.AddNode(zone));
    });
  }
}

}  // namespace kdb::simulation
