#include "pkg/raftnode/applier.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <iterator>
#include <span>
#include <string>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/damage.h"
#include "pkg/base/shortage.h"
#include "pkg/base/status.h"

namespace kdb::raftnode {

Applier::Applier(StateMachine& machine, GatedExecutor& role, RoleEvents& events, const Clock& clock,
                 const NodeMetrics& metrics)
    : machine_(machine),
      role_(role),
      events_(events),
      clock_(clock),
      metrics_(metrics),
      applied_(machine.applied().index) {}

void Applier::Submit(std::vector<CommittedEntry> entries, std::vector<Waiter> waiters) {
  if (entries.empty()) return;
  size_t bytes = 0;
  for (const CommittedEntry& e : entries) bytes += raft::EntryBytes(e.entry);
  const bool quick = !waiters.empty() && AreQuick(entries, bytes);
  const Clock::Duration now = clock_.Monotonic();
  {
    MutexLock lock(mu_);
    in_stream_ = now - std::exchange(submitted_at_, now) < kStreamGap;
    bool alone = queue_.empty() && reads_.empty() && !scheduled_;
    queued_bytes_ += bytes;
    std::move(entries.begin(), entries.end(), std::back_inserter(queue_));
    std::move(waiters.begin(), waiters.end(), std::back_inserter(waiters_));
    bool wanted = !waiters_.empty() || !reads_.empty() || queued_bytes_ > kEnoughToExecute;
    if (!wanted) return ScheduleLaterLocked();
    if (!alone || !quick) return ScheduleLocked();
  }
  RunHere();
}

bool Applier::AreQuick(const std::vector<CommittedEntry>& entries, size_t bytes) const {
  return bytes <= kMaxBytesHere && clock_.Monotonic() >= spared_until_ &&
         std::all_of(entries.begin(), entries.end(),
                     [this](const CommittedEntry& e) { return machine_.IsQuick(e.entry); });
}

// Commit is left to the apply role: a write to the engine may wait for its background work.
void Applier::RunHere() {
  if (!work_mu_.TryLock()) {
    MutexLock lock(mu_);
    return ScheduleLocked();
  }
  const Clock::Duration began = clock_.Monotonic();
  ExecuteQueued();
  NoteRun(began);
  {
    MutexLock lock(mu_);
    if (writes_since_read_ < kReadsLinger) {
      ++writes_since_read_;
      commit_wanted_ = true;
    }
  }
  ScheduleRest();
  work_mu_.Unlock();
}

void Applier::NoteRun(Clock::Duration began) {
  const Clock::Duration now = clock_.Monotonic();
  slow_runs_ = static_cast<uint8_t>(slow_runs_ << 1 | (now - began > kSlow ? 1 : 0));
  if (std::popcount(slow_runs_) < kSlowRuns) return;
  slow_runs_ = 0;
  spared_until_ = now + kSpareFor;
}

void Applier::ExpectReads() {
  MutexLock lock(mu_);
  writes_since_read_ = 0;
  if (queued_bytes_ == 0) return;
  commit_wanted_ = true;
  ScheduleLocked();
}

void Applier::SubmitReads(ReadBatch batch) {
  if (QueueReads(batch)) return;
  for (PendingRead& read : batch.reads) read.done(absl::OkStatus());
}

bool Applier::QueueReads(ReadBatch& batch) {
  MutexLock lock(mu_);
  if (reads_.empty() && batch.index <= applied_) return false;
  KDB_DCHECK(reads_.empty() || reads_.back().index <= batch.index);
  reads_.push_back(std::move(batch));
  ScheduleLocked();
  return true;
}

size_t Applier::queued_bytes() const {
  MutexLock lock(mu_);
  return queued_bytes_;
}

void Applier::ScheduleLocked() {
  if (std::exchange(scheduled_, true)) return;
  role_.Post([this] { Run(); });
}

void Applier::ScheduleLaterLocked() {
  if (scheduled_ || std::exchange(scheduled_later_, true)) return;
  role_.PostAfter(in_stream_ ? kLaterInStream : kLater, [this] {
    MutexLock lock(mu_);
    scheduled_later_ = false;
    commit_wanted_ = queued_bytes_ > 0;
    ScheduleLocked();
  });
}

void Applier::Run() {
  {
    // First: what is submitted from here on posts a Run of its own.
    MutexLock lock(mu_);
    scheduled_ = false;
  }
  {
    MutexLock work(work_mu_);
    ExecuteQueued();
    if (CommitIsDue()) Commit();
    ScheduleRest();
  }
  RunReads();
}

void Applier::ScheduleRest() {
  if (failed_ || retry_after_.count() != 0) return;
  const bool due = CommitIsDue() || executed_ < batch_.size();
  MutexLock lock(mu_);
  if (!queue_.empty() || due) {
    ScheduleLocked();
  } else if (executed_ > 0) {
    ScheduleLaterLocked();
  }
}

void Applier::ExecuteQueued() {
  if (failed_ || retry_after_.count() != 0) return;
  if (!commit_follows_ && executed_ == batch_.size()) TakeQueued();
  if (executed_ < batch_.size()) Execute();
}

void Applier::TakeQueued() {
  MutexLock lock(mu_);
  size_t bytes = 0;
  while (!queue_.empty() && bytes < kMaxApplyBytes && !commit_follows_) {
    bytes += raft::EntryBytes(queue_.front().entry);
    batch_.push_back(std::move(queue_.front()));
    queue_.pop_front();
    commit_follows_ = machine_.CommitFollows(batch_.back().entry);
  }
  if (bytes == 0) return;
  batch_bytes_ += bytes;
  while (!waiters_.empty() && waiters_.front().index <= batch_.back().entry.index) {
    batch_waiters_.push_back(std::move(waiters_.front()));
    waiters_.pop_front();
  }
}

void Applier::Execute() {
  KDB_CHECK(batch_.front().entry.index == applied_ + 1, "entry {} after {}",
            batch_.front().entry.index, applied_.load());
  const Clock::Duration begin = clock_.Monotonic();
  const Clock::Duration cpu = clock_.ThreadCpu();
  const auto entries = std::span<const CommittedEntry>(batch_).subspan(executed_);
  std::vector<Payload> results;
  if (absl::Status s = machine_.Apply(entries, &results); !s.ok()) return NotDone(s);
  const size_t applied = results.size();
  KDB_CHECK(applied <= entries.size() && executed_ + applied > 0, "{} results of {} entries",
            applied, entries.size());
  NoteSpent(clock_.ThreadCpu() - cpu);
  metrics_.apply_seconds.Observe(Seconds(clock_.Monotonic() - begin));
  metrics_.apply_entries.Observe(static_cast<double>(applied));
  Answer(std::move(results));
  executed_ += applied;
  if (!machine_.staged()) Finish();
}

// The entries are committed, so their results will not change: nobody has to wait for Commit, and
// what a full disk makes apply again has no waiters.
void Applier::Answer(std::vector<Payload> results) {
  if (batch_waiters_.empty()) return;
  const raft::Index first = batch_[executed_].entry.index;
  const Clock::Duration now = clock_.Monotonic();
  auto waiter = batch_waiters_.begin();
  for (; waiter != batch_waiters_.end() && waiter->index - first < results.size(); ++waiter) {
    metrics_.proposal_seconds.Observe(Seconds(now - waiter->at));
    waiter->done(std::move(results[waiter->index - first]));
  }
  batch_waiters_.erase(batch_waiters_.begin(), waiter);
}

bool Applier::CommitIsDue() {
  if (executed_ == 0) return false;
  if (executed_ < batch_.size()) return true;  // the machine can stage no more
  MutexLock lock(mu_);
  return commit_follows_ || commit_wanted_ || !reads_.empty() || batch_bytes_ > kEnoughToCommit;
}

void Applier::Commit() {
  const Clock::Duration cpu = clock_.ThreadCpu();
  if (absl::Status s = machine_.Commit(); !s.ok()) return NotDone(s);
  NoteSpent(clock_.ThreadCpu() - cpu);
  Finish();
}

// Called by one thread at a time.
void Applier::NoteSpent(Clock::Duration time) {
  spent_.store(spent() + time, std::memory_order_relaxed);
}

void Applier::Finish() {
  const auto rest = batch_.begin() + static_cast<ptrdiff_t>(std::exchange(executed_, 0));
  applied_ = std::prev(rest)->entry.index;
  batch_.erase(batch_.begin(), rest);
  size_t rest_bytes = 0;
  for (const CommittedEntry& e : batch_) rest_bytes += raft::EntryBytes(e.entry);
  {
    MutexLock lock(mu_);
    queued_bytes_ -= std::exchange(batch_bytes_, rest_bytes) - rest_bytes;
    commit_wanted_ = false;
  }
  commit_follows_ = commit_follows_ && !batch_.empty();
  events_.OnApplied(applied_);
}

void Applier::NotDone(const absl::Status& why) {
  executed_ = 0;
  if (!IsShortage(why)) {
    failed_ = true;
    events_.OnFailed(WithContext(fmt::format("applying entries {} to {}",
                                             batch_.front().entry.index, batch_.back().entry.index),
                                 why));
    return;
  }
  if (retry_after_.count() == 0) {
    events_.OnTrouble(Trouble::kApplyDiskFull,
                      fmt::format("cannot apply: {}", std::string(why.message())));
  }
  retry_after_ = std::clamp(retry_after_ * 2, kRetryAfter, kMaxRetryAfter);
  role_.PostAfter(retry_after_, [this] { TryAgain(); });
}

void Applier::TryAgain() {
  MutexLock work(work_mu_);
  while (!batch_.empty()) {
    const size_t before = batch_.size();
    Execute();
    if (executed_ > 0) Commit();
    if (batch_.size() == before) return;  // no room yet
  }
  retry_after_ = std::chrono::milliseconds(0);
  events_.OnTrouble(Trouble::kApplyDiskFull, "");
  MutexLock lock(mu_);
  ScheduleLocked();
}

void Applier::RunReads() {
  std::vector<ReadBatch> due;
  {
    MutexLock lock(mu_);
    while (!reads_.empty() && reads_.front().index <= applied_) {
      due.push_back(std::move(reads_.front()));
      reads_.pop_front();
    }
  }
  for (ReadBatch& batch : due) {
    for (PendingRead& read : batch.reads) read.done(absl::OkStatus());
  }
}

void Applier::FailAll() {
  std::deque<Waiter> waiters;
  std::deque<ReadBatch> reads;
  MutexLock work(work_mu_);
  {
    MutexLock lock(mu_);
    waiters.swap(waiters_);
    reads.swap(reads_);
  }
  std::move(waiters.begin(), waiters.end(), std::back_inserter(batch_waiters_));
  for (Waiter& waiter : batch_waiters_)
    waiter.done(absl::AbortedError("the node stopped before the entry was applied"));
  batch_waiters_.clear();
  for (ReadBatch& batch : reads)
    FailReads(std::move(batch.reads), absl::UnavailableError("the node stopped"));
}

}  // namespace kdb::raftnode
