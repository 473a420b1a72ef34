#include "pkg/raftnode/progress_watch.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/base/log_trouble.h"

namespace kdb::raftnode {

ProgressWatch::ProgressWatch(std::chrono::milliseconds tick, int election_ticks)
    : commit_{.patience = int64_t{raft::kStuckAfterTimeouts} * election_ticks},
      applied_{.patience = kApplyPatience / tick} {}

bool ProgressWatch::Position::IsStuck(raft::Index now, raft::Index goal) {
  const bool moved = std::exchange(index, now) != now;
  ticks = moved || now >= goal ? 0 : ticks + 1;
  return ticks > patience;
}

std::string ProgressWatch::Tick(const raft::RaftStatus& status) {
  const bool follows = status.leader != raft::kNoNode && status.leader != status.id;
  const bool log_stuck = commit_.IsStuck(status.commit, follows ? status.leader_commit : 0);
  const bool state_stuck = applied_.IsStuck(status.applied, status.commit);
  if (log_stuck) {
    return fmt::format("this member {}: it hears from its leader, but gets no entries after {}",
                       kNoProgress, status.commit);
  }
  if (!state_stuck) return "";
  return fmt::format("this member {}: it has applied no entry after {} for over {} s", kNoProgress,
                     status.applied, kApplyPatience.count());
}

}  // namespace kdb::raftnode
