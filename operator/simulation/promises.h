// Checks the operator's promises about volumes, templates and placement. These checks need the
// history of the world.
#pragma once

#include <map>
#include <set>
#include <string>

#include "operator/simulation/world.h"

namespace kdb::simulation {

class Promises {
 public:
  explicit Promises(World& world) : world_(world) {}

  // Runs before every deletion. A voter's volume may go only if its successor has a place. If the
  // voter is down, its group must also have had a majority for the whole replacement delay.
  void OnDelete(const kube::Kind& kind, const Json& object);
  // Runs after each step of Kubernetes. No member returns empty to the place that it has left, and
  // required placement gives no node or zone a majority.
  void AfterStep();
  // Runs when nothing changes any more. A bad template has stopped at most one member.
  void CheckTemplates();
  // Runs at the installation and at rest. If the members satisfy spec.placement now, they must do
  // so until the placement or a number of replicas changes.
  void RequirePlacement();

 private:
  struct Departure {
    Clock::Duration time{};
    std::string node;
    std::string storage;
  };

  void CheckDelay(const Json& claim, uint64_t gid);
  void CheckPlace(const Json& claim, const std::string& pod);
  void CheckArrivals();

  World& world_;
  std::map<std::string, Clock::Duration> last_ran_;            // by volume
  std::map<uint64_t, Clock::Duration> last_without_majority_;  // by group
  std::map<std::string, Departure> departures_;                // of healthy members, by pod
  std::set<std::string> sets_with_good_template_;  // until somebody else deletes the StatefulSet
  Json required_;                                  // null: no placement is checked
};

// Returns the voter that has its data on the PVC's volume, or null. Its group must be in use.
const catalog::Member* VoterOn(const World& world, const Json& claim);

}  // namespace kdb::simulation
