// The Events that a change of a cluster's status is worth.
#pragma once

#include <string>
#include <vector>

#include "operator/api/cluster.h"
#include "operator/tasks/pass.h"

namespace kdb::controller {

struct Event {
  bool warning = false;
  std::string reason;
  std::string message;
};

// One if the reason of Ready changes, and one if scaling starts, changes its reason or ends.
// `status` replaces the status of `cluster`.
std::vector<Event> EventsOf(const api::Cluster& cluster, const tasks::Pass& pass,
                            const kube::Json& status);

// `suffix` makes the object's name unique.
kube::Json EventObject(const api::Cluster& cluster, const Event& event, const std::string& suffix,
                       const std::string& now);

}  // namespace kdb::controller
