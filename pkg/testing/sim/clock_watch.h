// Log time follows the members' clocks, but no single one of them (design 4): a clock that runs
// fast, or jumps, does not make keys expire. And it never stands still for long.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "pkg/storage/system_record.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe.
class ClockWatch {
 public:
  // Both outlive it.
  ClockWatch(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}

  // Call it every kLookEvery. Log time ahead of what any two clocks of the group have ever shown is
  // a problem of the world.
  static constexpr std::chrono::milliseconds kLookEvery{20};
  void Look();
  // As Look, but it also compares the leaders' own log times, because an answer may leave before
  // any engine has its entry. Asking a leader can advance its clock, so this is for rare use.
  void LookClosely();

  // By when a command that a client began at `call` has taken effect, or never will (design 4,
  // not_after): with sound clocks soon after its deadline, else once log time is beyond it. kOpen:
  // not in this run. Times as testing::Operation has them.
  int64_t DecidedAt(int64_t call) const;

  // Log time goes on while one member leads, however far it is ahead of the clocks: else nothing
  // would expire, nor be late. Between the two calls time passes, at least `span` of it before the
  // last write to each group; no clock drifts then.
  void Mark();
  void CheckWentOn(std::chrono::milliseconds span);

 private:
  struct Seen {
    testing::SimLoop::Duration at{0};
    int64_t latest_ms = 0;   // no group's log time is beyond this
    int64_t reached_ms = 0;  // and all have applied this
  };

  struct Jumps {
    int64_t ahead_ms = 0;    // at the last look
    int64_t forward_ms = 0;  // their sum
  };

  // How much too long the wall clocks of two members may have measured a reboot.
  int64_t RebootErrorMs(const ServerGroup& group);
  // The latest that the group's log time may be, by its own clocks.
  int64_t Latest(const ServerGroup& group);
  void Look(const ServerGroup& group, int64_t latest_ms);
  // Then it followed that one's clock, and log time does not go back.
  bool HadOneVoter(const ServerGroup& group);

  World& world_;
  Cluster& cluster_;
  std::set<uint64_t> had_one_voter_;                  // groups
  std::map<uint64_t, storage::SystemRecord> newest_;  // that a member has, by group
  std::map<uint64_t, storage::SystemRecord> marked_;
  std::map<const SimServer*, Jumps> jumps_;
  std::vector<Seen> seen_;  // oldest first; nothing in it ever falls
};

}  // namespace kdb::sim
