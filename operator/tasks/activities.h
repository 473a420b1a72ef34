// Decides which activities may overlap. activities.cc has the table.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "operator/tasks/outcome.h"

namespace kdb::tasks {

enum class Activity {
  kRecovery,  // from a quorum loss, unless it is stuck
  kQuorumLoss,
  kRepair,
  kMemberMove,  // of one member
  kRestart,
  kMoveSeries,  // it lasts from the first member's move to the last one's
  kNewGroups,
  kSlotMigration,
  kLeaderBalancing,
};

struct RunningActivity {
  Activity activity;
  std::string end;  // completes the words "waiting for"
  // Nothing: another task reports the activity, and limits the wait.
  std::optional<Awaited> awaited = {};
  uint64_t gid = 0;  // of a quorum loss
};

// The activities of one pass: those that FindActivities has found, and those that tasks start.
class Activities {
 public:
  void Add(RunningActivity running);
  void Remove(Activity activity);

  // Returns the activity that keeps `next` from starting in this group, or null.
  const RunningActivity* Blocker(Activity next, uint64_t gid = 0) const;
  // Is done if `next` may start. Otherwise it waits with this reason.
  Outcome Await(Activity next, const std::string& reason, uint64_t gid = 0) const;

 private:
  std::vector<RunningActivity> running_;
};

// Returns a clause such as "pods are restarting".
const char* DescribeActivity(Activity activity);

}  // namespace kdb::tasks
