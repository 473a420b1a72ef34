// Models the scheduler, the volumes' provisioner and the kubelets: they run the pods that exist.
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
  void Schedule(const Json& pod);
  std::string ChooseNode(const Json& pod) const;
  void Provision(const Json& claim, const std::string& node);
  void Start(const Json& pod);
  void Run(const Json& pod);
  void RunJob(const Json& pod);
  void LoseNode(const Json& pod, const std::string& node);
  void SetReady(const Json& pod, bool ready);

  World& world_;
  std::set<std::string> forced_;  // pods by uid
  int volumes_ = 0;
};

// The node that the volume belongs to; empty: every node can mount it.
std::string NodeOfVolume(const World& world, const std::string& volume);

}  // namespace kdb::simulation
