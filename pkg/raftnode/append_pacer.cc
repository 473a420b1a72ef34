#include "pkg/raftnode/append_pacer.h"

#include <algorithm>
#include <utility>

namespace kdb::raftnode {
namespace {

// The intervals, in usual commits.
constexpr int kCommitsUntilLate = 3;
constexpr int kCommitsOfAPause = 4;
constexpr int kCommitsUntilAll = 10;
// The newest commit counts as one of this many in the average.
constexpr int kAveragedCommits = 16;

}  // namespace

raft::Asked AppendPacer::Ask(Clock::Duration now) {
  deferring_ = now < next_to_all_ && UntilCheck(now) > Clock::Duration::zero();
  if (deferring_) return raft::Asked::kQuorum;
  next_to_all_ = now + std::max<Clock::Duration>(kAllEvery, kCommitsUntilAll * usual_commit_);
  return raft::Asked::kAll;
}

void AppendPacer::Proposed(Clock::Duration now, raft::Index last) {
  // Another leader has replaced those entries.
  if (!open_.empty() && open_.back().last >= last) open_.clear();
  open_.push_back({last, now});
  proposed_at_ = now;
}

void AppendPacer::Committed(Clock::Duration now, raft::Index commit) {
  for (; IsNewCommit(commit); open_.pop_front()) {
    const auto took = std::min<Clock::Duration>(now - open_.front().at, kSlowestCommit);
    usual_commit_ += (took - usual_commit_) / kAveragedCommits;
  }
}

Clock::Duration AppendPacer::UntilCheck(Clock::Duration now) const {
  const auto late = std::max<Clock::Duration>(kLate, kCommitsUntilLate * usual_commit_);
  const auto pause = std::max<Clock::Duration>(kAllEvery, kCommitsOfAPause * usual_commit_);
  const Clock::Duration oldest = open_.empty() ? now : open_.front().at;
  return std::max(std::min(oldest + late, proposed_at_ + pause) - now, Clock::Duration::zero());
}

bool AppendPacer::Check(Clock::Duration now) {
  if (UntilCheck(now) > Clock::Duration::zero()) return false;
  next_to_all_ = now;
  return std::exchange(deferring_, false);
}

}  // namespace kdb::raftnode
