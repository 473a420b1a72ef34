// Describes the fault that lasts in a run with `gray=1`. README.md says what must hold.
#pragma once

#include <chrono>
#include <string_view>

namespace kdb::sim {

enum class Ailment {
  kSlowSyncs,
  kHungSync,
  kHungApply,
  kHungReads,
  kStarved,    // the process gets a CPU only now and then
  kLargeLost,  // its messages with entries are lost
  kDeaf,       // nothing arrives from its peers
  kMute,       // nothing arrives at its peers
};
// In the order of Ailment.
inline constexpr std::string_view kAilmentNames[] = {
    "slow-syncs", "hung-sync", "hung-apply", "hung-reads", "starved", "large-lost", "deaf", "mute"};

enum class Course {
  kLeader,     // the leader falls sick
  kFollower,   // a follower falls sick, and then leadership moves
  kTwo,        // the leader and a follower fall sick
  kOneDown,    // the leader falls sick while a follower is down
  kAll,        // all members fall sick, and then the leader crashes
  kFollows,    // each member is sick while it leads
  kFlaps,      // one member's sickness comes and goes
  kNoise,      // the same, but each bout is too short to matter
  kCopy,       // copies of the members' disks run on other machines
  kNoMeta,     // the leader crashes while all meta servers are down
  kStorm,      // the disks stall once under clients that retry
  kOverload,   // such clients send more than the group can serve
  kDeadGroup,  // such clients use a group without a majority, beside a healthy group
};
// In the order of Course.
inline constexpr std::string_view kCourseNames[] = {
    "leader", "follower", "two",     "one-down", "all",      "follows",   "flaps",
    "noise",  "copy",     "no-meta", "storm",    "overload", "dead-group"};

struct GrayOptions {
  Course course = Course::kLeader;
  Ailment ailment = Ailment::kSlowSyncs;
  bool in_meta = false;                  // otherwise in the first shard group
  std::chrono::milliseconds delay{300};  // of a slow sync, or of a wait for a CPU
  int rate = 44;                         // requests a second, of clients that retry

  bool has_crowds() const { return course >= Course::kStorm; }
};

}  // namespace kdb::sim
