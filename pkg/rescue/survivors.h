// Judges what is left of a shard group, from the answers of its servers. kdb-backup and the
// operator share these pure functions.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "proto/catalog.pb.h"
#include "proto/rescue.pb.h"

namespace kdb::rescue {

// Log time may be this far ahead of the clocks, so every reported time is this much earlier.
inline constexpr int64_t kClockMarginMs = 1000;

// Returns 0 for 0, which means that the time is not known.
inline int64_t SafeTime(int64_t log_time_ms) {
  return log_time_ms > kClockMarginMs ? log_time_ms - kClockMarginMs : 0;
}

struct Answer {
  std::string address;
  rescuepb::ServerState state;
  bool stopped = false;  // no server runs, and `address` is its directory on this machine

  // No member runs there, so only its files tell what it has.
  bool has_only_files() const { return stopped || state.quarantined(); }
};

// Keeps the members of this group that run, or are starting.
std::vector<Answer> SurvivorsOf(const std::string& cluster_id, uint64_t gid,
                                std::span<const Answer> answers);

// FAILED_PRECONDITION: the survivors are a majority.
absl::Status CheckCannotElect(uint64_t gid, std::span<const Answer> survivors);
// Also refuses while a survivor still leads, or is starting. Either may pass within seconds.
absl::Status CheckMajorityIsLost(uint64_t gid, std::span<const Answer> survivors);

// Returns the copy with the highest last term and index; a member wins a tie. `stored` is the
// store's copy, or of kind NONE. The winner has all that any other knows to be committed, so it
// gets the latest of their times.
catalog::Copy BestCopy(std::span<const Answer> survivors, const catalog::Copy& stored);

}  // namespace kdb::rescue
