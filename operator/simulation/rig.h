// Runs the real operator in a World, and checks each of its passes. A failed check sets
// World::violation.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "operator/controller/reconciler.h"
#include "operator/simulation/activities.h"
#include "operator/simulation/autoscaler.h"
#include "operator/simulation/controllers.h"
#include "operator/simulation/kubelets.h"
#include "operator/simulation/promises.h"
#include "operator/simulation/status_checks.h"
#include "operator/simulation/world.h"

namespace kdb::simulation {

class Rig {
 public:
  enum class State { kBusy, kStalled, kAtRest };

  Rig();

  // Also takes the first backup, if the spec has a store.
  State Install(uint64_t nodes, const std::string& default_class, const Json& spec);
  // Two seconds pass. Kubernetes and the servers make one step, and the operator one pass.
  void BusyTick();
  // Leaves the cluster alone until it has reached its spec, or is stalled and stays so.
  State Settle();
  // Leaves the cluster alone for this time.
  void Wait(Clock::Duration time);
  // The operator of a cluster at rest must soon stop writing.
  void CheckQuiet();

  // Replaces the operator by one without its memory.
  void StartOperator();
  // Does so in the middle of a pass, after this many more writes. Nothing: it is not killed.
  void KillOperatorAfter(std::optional<int> writes) { writes_left_ = writes; }

  const Json& Condition(const char* type) const;
  bool Is(const char* type, const char* status) const;
  World& world() { return world_; }
  Controllers& controllers() { return controllers_; }

 private:
  void Tick();
  bool RunEvents();
  void DeliverWatches();
  void NoteWrite(const kube::Kind& kind, const Json& before, const Json& after);
  bool RunKubernetes();
  bool RunOperator();
  bool MayWrite();
  void NoteStatus();
  bool HasOutage() const;
  bool AwaitsJob() const;

  World world_;
  Controllers controllers_{world_};
  Kubelets kubelets_{world_};
  Autoscaler autoscaler_{world_};
  Promises promises_{world_};
  Activities activities_{world_};
  StatusChecks status_checks_{world_};
  kube::Store store_;
  obs::Registry metrics_;
  const obs::Logger logger_ = obs::NullLogger();
  std::unique_ptr<controller::Reconciler> reconciler_;

  bool in_pass_ = false;
  std::optional<int> writes_left_;
  int writes_after_tick_ = 0;
  int calls_ = 0;  // that change something in a server
  Clock::Duration last_change_{0};
  bool served_ = false;  // since the last planned stop
  std::map<std::string, std::string> noted_;
};

}  // namespace kdb::simulation
