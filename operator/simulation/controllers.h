// Models the controllers of Kubernetes: they make and delete pods, claims and Jobs.
#pragma once

#include <set>
#include <string>

#include "operator/simulation/world.h"

namespace kdb::simulation {

class Controllers {
 public:
  explicit Controllers(World& world) : world_(world) {}

  void Step();
  // Must hear of every deletion before it happens.
  void OnDelete(const kube::Kind& kind, const Json& object, const kube::Deletion& how);
  // Applies the disruption budget of the pod's group.
  bool MayEvict(const std::string& pod) const;
  // Starts a Job of this CronJob, if the CronJob would.
  void Fire(const std::string& cron_job);

 private:
  void CollectGarbage();
  void RunSet(const Json& set);
  void RunDeployment(const Json& deployment);
  void RunJob(const Json& job);
  void ReleaseClaims();
  std::vector<const Json*> PodsOf(const Json& owner) const;
  void MakeEphemeralClaims();
  // These return false after a refusal, which becomes a Warning about the owner.
  bool Make(const kube::Kind& kind, const Json& owner, Json object);
  bool MakePod(const Json& owner, const std::string& name);
  bool MakeClaim(const Json& owner, const std::string& name, Json claim);

  World& world_;
  std::set<std::string> deleted_owners_;    // by uid, unless their objects were orphaned
  std::set<std::string> orphaning_owners_;  // their pods still name them
  int made_ = 0;
};

// Records a Warning about the object, in place of the last one.
void Warn(World& world, const Json& object, const std::string& reason, const std::string& message);

}  // namespace kdb::simulation
