// Checks that a group serves its clients while members are sick, or while copies of them run.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "pkg/testing/sim/client.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/gray/ward.h"

namespace kdb::sim {

// Not thread-safe.
class SickMembers {
 public:
  // All outlive this object, and the loop does not run after its end.
  SickMembers(World& world, Cluster& cluster, const OpLog& log,
              const std::vector<std::unique_ptr<Client>>& clients);

  // Takes a healthy group through the scenario's course, and heals the group. The clients must be
  // running. Violations become problems of the world.
  void Run();

 private:
  using Duration = testing::SimLoop::Duration;

  void RunCourse();
  void RunSickLeader();
  void RunSickFollower();
  void RunAllSick();
  void RunFollowing();
  void RunBouts(Duration longest, int most_changes);
  void RunCopies();
  void RunWithoutMeta();

  void CheckSteady();
  void CheckServes(Duration span);
  void CheckNamed();
  void CheckChanges(int most);
  void CheckLevels();
  // Returns whether a leader was elected in time.
  bool CrashLeader();
  SimServer& AnyFollower();
  raft::Term NewestTerm() const;

  // These two run the loop, and call Look regularly.
  bool Await(const std::function<bool()>& done, Duration limit);
  void Pass(Duration span);
  void Look();
  void WriteToMeta();

  World& world_;
  const GrayOptions& options_ = world_.scenario.lasting;
  const ServerGroup& group_;
  const ServerGroup& meta_;
  const OpLog& log_;
  const std::vector<std::unique_ptr<Client>>& clients_;
  Random random_{world_.scenario.seed + 5};
  Ward ward_{world_, group_};
  std::vector<std::unique_ptr<SimServer>> copies_;

  SimServer* leader_;  // the newest that Look has seen
  raft::Term term_;    // of that leader
  int changes_ = 0;
  int sick_winners_ = 0;  // counts the changes to a member that was sick already
  Duration next_meta_write_{0};
  uint64_t meta_writes_ = 0;  // that have succeeded
};

}  // namespace kdb::sim
