// Models the kubelets, which run the pods that have a node, and the pods' DNS names.
#pragma once

#include <set>
#include <string>

#include "operator/simulation/world.h"

namespace kdb::simulation {

class Kubelets {
 public:
  explicit Kubelets(World& world) : world_(world) {}

  // Each pod makes one step. Afterwards the servers of the running pods answer.
  void Step();
  // Must hear of every deletion before it happens.
  void OnDelete(const kube::Kind& kind, const Json& object, const kube::Deletion& how);

 private:
  void StepPod(const Json& pod);
  void Start(const Json& pod);
  void Crash(const Json& pod);
  void Run(const Json& pod);
  void RunJob(const Json& pod);
  void LoseNode(const Json& pod, const std::string& node);
  void SetReady(const Json& pod, bool ready);

  World& world_;
  std::set<std::string> forced_;      // pods by uid
  std::set<std::string> unresolved_;  // pods by uid; DNS does not have their names yet
};

}  // namespace kdb::simulation
