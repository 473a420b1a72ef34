// Decides which followers get new entries at once. While writes follow each other closely, only
// those that a commit needs do. The others get many entries in one message, and sync them once.
#pragma once

#include <chrono>
#include <deque>

#include "pkg/base/clock.h"
#include "pkg/raft/raft.h"

namespace kdb::raftnode {

// All intervals grow with the usual time of a commit. On a busy machine every commit would
// otherwise count as late, and all followers would sync every entry.
//
// Bookkeeping only. Not thread-safe.
class AppendPacer {
 public:
  // New entries go to all followers this often, and after a pause this long. The first to
  // acknowledge them get the next ones.
  static constexpr std::chrono::milliseconds kAllEvery{10};
  // A follower that stops answering delays a commit by this, or by three usual commits.
  static constexpr std::chrono::milliseconds kLate{4};
  // A slower commit counts as this long, which bounds the intervals.
  static constexpr std::chrono::milliseconds kSlowestCommit{10};

  // The followers to ask for entries that are proposed now.
  raft::Asked Ask(Clock::Duration now);
  void Proposed(Clock::Duration now, raft::Index last);
  // Whether Committed has anything to note. It saves the caller a look at the clock.
  bool IsNewCommit(raft::Index commit) const {
    return !open_.empty() && open_.front().last <= commit;
  }
  void Committed(Clock::Duration now, raft::Index commit);

  // While this is true, Check is due after UntilCheck. Later proposals never need an earlier one.
  bool deferring() const { return deferring_; }
  Clock::Duration UntilCheck(Clock::Duration now) const;
  // True: the caller sends what was deferred, because a commit is late or no more entries come.
  bool Check(Clock::Duration now);

 private:
  struct Run {
    raft::Index last = 0;
    Clock::Duration at{0};
  };

  Clock::Duration next_to_all_{0};
  bool deferring_ = false;
  Clock::Duration proposed_at_{0};
  std::deque<Run> open_;  // not committed, oldest first; Admission bounds them
  Clock::Duration usual_commit_{0};
};

}  // namespace kdb::raftnode
