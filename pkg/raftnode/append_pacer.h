// Decides which followers get new entries at once. While writes follow each other closely, only
// those that a commit needs do. The others get many entries in one message, and sync them once.
#pragma once

#include <chrono>
#include <utility>

#include "pkg/base/clock.h"
#include "pkg/raft/raft.h"

namespace kdb::raftnode {

// Bookkeeping only. Not thread-safe.
class AppendPacer {
 public:
  // New entries go to all followers this often. The first to acknowledge them get the next ones.
  static constexpr std::chrono::milliseconds kAllEvery{10};
  // A follower that stops answering delays a commit by at most twice this.
  static constexpr std::chrono::milliseconds kCheckEvery{2};

  // The followers to ask for entries that are proposed now.
  raft::Asked Ask(Clock::Duration now) {
    deferring_ = now < next_to_all_;
    if (deferring_) return raft::Asked::kQuorum;
    next_to_all_ = now + kAllEvery;
    return raft::Asked::kAll;
  }
  void Proposed(raft::Index last) { proposed_ = last; }

  // While this is true, Check is due every kCheckEvery.
  bool deferring() const { return deferring_; }
  // True: the caller sends what was deferred, because a commit is late or no more entries come.
  bool Check(Clock::Duration now, raft::Index commit) {
    const bool late = commit < std::exchange(checked_, proposed_);
    if (late) next_to_all_ = now;
    if (!late && now < next_to_all_ + kCheckEvery) return false;
    return std::exchange(deferring_, false);
  }

 private:
  Clock::Duration next_to_all_{0};
  bool deferring_ = false;
  raft::Index proposed_ = 0;
  raft::Index checked_ = 0;  // proposed_ at the last Check
};

}  // namespace kdb::raftnode
