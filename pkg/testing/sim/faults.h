// Breaks things at random, as the scenario says, and repairs most of them after a while.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/testing/sim/client.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/member_changes.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

struct PlannedFault {
  uint64_t number = 0;  // in Scenario::only
  Fault kind{};
  testing::SimLoop::Duration at{0};  // after Start
  // What it does is drawn from a stream of its own.
  Random random{0};
};

// A function of the scenario alone: leaving one out does not change the others.
std::vector<PlannedFault> PlanFaults(const Scenario& scenario);

// Not thread-safe.
class Faults {
 public:
  // All outlive it and what it leaves in the loop.
  Faults(World& world, Cluster& cluster, std::vector<std::unique_ptr<MemberChanges>>& members,
         std::vector<std::unique_ptr<Client>>& clients);

  void Start();
  // No fault begins until the next Start, which repeats the plan. Repairs go on.
  void Pause() { ++pauses_; }
  // No more faults; everything that broke is repaired. The power of `lost` fails, if it is not
  // null, and it does not start.
  void Heal(SimServer* lost);
  // How many were tried, by Fault: whether anything happened depends on what they met.
  const std::vector<uint64_t>& injected() const { return injected_; }

 private:
  using Duration = testing::SimLoop::Duration;

  void Inject(const PlannedFault& fault);
  void Break(Fault kind);
  // Runs `repair` after a while, unless all was healed before. It must not draw from random_, which
  // belongs to another fault by then.
  void Later(Duration min, Duration max, std::function<void()> repair);

  void EndServers(End how);
  void EndServer(SimServer& server, End how);
  void FailDisk();
  void Partition();
  void CutOneWay();
  // For a while. Of what others cut nothing is repaired.
  void Cut(const std::vector<testing::SimNetwork::Link>& links);
  void SetWeather();
  void BreakLinks();
  void SlowDisk();
  void Freeze();
  void Transfer();
  void TurnClock();
  // Those of most members of a group, for a moment: nobody may notice.
  void DisturbClocks();
  // Puts the clocks of a shard group ahead for so long that its log time follows.
  void LeapAndReturn();
  void EndLeap(size_t group);
  void KillProxy();
  void DropConnection();
  void Ambush();
  void OnSent(testing::EndpointId from, const raft::Message& message);

  // Holds back what a mover sends next, deposes its leader, and delivers it when the next one
  // works.
  bool HoldBack(testing::EndpointId from, const std::function<void()>& send);
  void ReleaseHeld(uint64_t number);
  // Sets all wall clocks to a time that no group's log time is ahead of.
  void SetClocksAlike();
  SimServer& ServerAt(testing::EndpointId endpoint) const;

  Duration Between(Duration min, Duration max);
  // Mostly a shard group.
  size_t AnyGroup();
  SimServer* AnyLeader();  // null: its group has none
  SimServer& AnyServer();
  SimProxy& AnyProxy();
  std::vector<testing::EndpointId> Endpoints() const;

  World& world_;
  Cluster& cluster_;
  std::vector<std::unique_ptr<MemberChanges>>& members_;  // of the cluster's groups
  std::vector<std::unique_ptr<Client>>& clients_;
  Random random_{0};  // the stream of the latest fault
  struct Trap {
    raft::MessageType promise{};
    Duration off{0};  // so long the victim is without power
  };
  std::optional<Trap> trap_;
  struct Straggler {
    uint64_t number = 0;
    uint64_t skips = 0;     // sends of any mover before it begins
    uint64_t patience = 0;  // sends of other movers before it ends
    testing::EndpointId from = 0;
    std::vector<std::function<void()>> held = {};
  };
  std::optional<Straggler> straggler_;
  uint64_t stragglers_ = 0;
  std::map<size_t, int64_t> leaps_ms_;  // of the groups whose clocks are ahead
  std::vector<uint64_t> injected_;
  uint64_t pauses_ = 0;
  bool healed_ = false;
};

}  // namespace kdb::sim
