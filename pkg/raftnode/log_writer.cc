#include "pkg/raftnode/log_writer.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/damage.h"
#include "pkg/base/shortage.h"
#include "pkg/base/status.h"

namespace kdb::raftnode {
namespace {

// Of each kind a peer needs the newest alone: it was in that term already, and within a term the
// furthest acknowledgement says it all. Else there would be no end of them while the disk is full
// or hangs.
void MergeMessage(raft::Message message, std::vector<raft::Message>* into) {
  for (raft::Message& known : *into) {
    if (known.type != message.type || known.to != message.to) continue;
    if (known.term == message.term) message.index = std::max(message.index, known.index);
    known = std::move(message);
    return;
  }
  into->push_back(std::move(message));
}

// Requests are merged in order: entries that a later one supersedes are not written at all.
void Merge(WriteRequest request, WriteRequest* into) {
  into->seq = request.seq;
  into->must_sync |= request.must_sync;
  if (request.hard_state) into->hard_state = request.hard_state;
  for (raft::Message& m : request.messages) MergeMessage(std::move(m), &into->messages);
  if (request.entries.empty()) return;
  std::vector<raft::Entry>& entries = into->entries;
  const raft::Index first = request.entries.front().index;
  while (!entries.empty() && entries.back().index >= first) entries.pop_back();
  KDB_CHECK(entries.empty() || entries.back().index + 1 == first, "gap before {}", first);
  std::move(request.entries.begin(), request.entries.end(), std::back_inserter(entries));
}

Clock::Duration SlowestWriteOf(size_t bytes) {
  return Clock::Duration(std::chrono::seconds(1)) * bytes / LogWriter::kSlowestDisk;
}

size_t BytesToWrite(const WriteRequest& request) {
  size_t bytes = 0;
  for (const raft::Entry& e : request.entries) bytes += raft::EntryBytes(e);
  return bytes;
}

}  // namespace

LogWriter::LogWriter(wal::Wal& log, GatedExecutor& role, PeerSender& sender, RoleEvents& events,
                     const Clock& clock, const NodeMetrics& metrics)
    : log_(log), role_(role), sender_(sender), events_(events), clock_(clock), metrics_(metrics) {}

bool LogWriter::Submit(WriteRequest request) {
  bool idle = submitted_seq_ == persisted_seq_;
  submitted_seq_ = request.seq;
  if (idle && !request.must_sync && request.entries.empty()) {
    persisted_seq_ = request.seq;
    sender_.Send(std::move(request.messages));
    if (!request.hard_state) return true;
    MutexLock lock(mu_);
    deferred_ = request.hard_state;
    return true;
  }
  const size_t bytes = BytesToWrite(request);
  if (bytes > 0) submitted_.Add(request.seq, bytes);
  if (idle) {
    BeginWait();
    woken_at_.store(waiting_since_, std::memory_order_relaxed);
  }
  bool scheduled = false;
  {
    MutexLock lock(mu_);
    Merge(std::move(request), &next_);
    scheduled = std::exchange(scheduled_, true);
  }
  // Without the lock, which it takes first.
  if (!scheduled) role_.Post([this] { Run(); });
  return false;
}

void LogWriter::Await() {
  if (submitted_seq_ == persisted_seq_) return;
  awaited_ = true;
  if (durable_seq_ > persisted_seq_ && awaited_.exchange(false)) events_.OnPersisted();
}

void LogWriter::Persisted(uint64_t seq) {
  persisted_seq_ = std::max(persisted_seq_, seq);
  submitted_.FreeTo(seq);
  BeginWait();
}

void LogWriter::BeginWait() {
  waiting_since_ = clock_.Monotonic();
  waiting_bytes_ = submitted_.bytes();
}

std::optional<Clock::Duration> LogWriter::WaitingSince() const {
  if (submitted_seq_ == persisted_seq_) return std::nullopt;
  return waiting_since_;
}

Clock::Duration LogWriter::WriteTime() const { return SlowestWriteOf(waiting_bytes_); }

std::optional<Clock::Duration> LogWriter::TakeLongestSync() {
  const Clock::Duration longest = longest_sync_.exchange(kNoSync);
  return longest == kNoSync ? std::nullopt : std::optional(longest);
}

void LogWriter::NoteSync(const WriteRequest& write, Clock::Duration took) {
  took = std::max(took - SlowestWriteOf(BytesToWrite(write)), Clock::Duration(0));
  if (took > longest_sync_.load()) longest_sync_ = took;
}

void LogWriter::ForgiveDelay(Clock::Duration delay) {
  waiting_since_ = std::min(clock_.Monotonic(), waiting_since_ + delay);
}

void LogWriter::CutPrefix(raft::Index index) {
  MutexLock lock(mu_);
  cut_ = std::max(cut_, index);
  ScheduleLocked();
}

void LogWriter::ScheduleLocked() {
  if (std::exchange(scheduled_, true)) return;
  role_.Post([this] { Run(); });
}

WriteRequest LogWriter::TakeWork() {
  MutexLock lock(mu_);
  scheduled_ = false;
  WriteRequest work = std::exchange(next_, {});
  const bool worth_a_write = work.must_sync || !work.entries.empty();
  if (work.hard_state) deferred_ = work.hard_state;
  work.hard_state = worth_a_write ? std::exchange(deferred_, std::nullopt) : std::nullopt;
  return work;
}

void LogWriter::Run() {
  if (failed_ || full_) return;
  work_ = TakeWork();
  DoWork();
}

void LogWriter::DoWork() {
  // The room that the append waits for may be what a cut gives back. Else the append goes first:
  // clients wait for it.
  if (full_) {
    while (Cut()) {
    }
  }
  if (failed_) return;
  if (work_.seq != 0) {
    absl::Status status = AppendAndSync(work_);
    if (IsShortage(status)) return RetryLater(status);
    if (!status.ok()) return Fail(status, "writing the log");
    sender_.Send(std::move(work_.messages));
    durable_seq_ = work_.seq;
    if (awaited_.exchange(false)) events_.OnPersisted();
  }
  if (std::exchange(full_, false)) {
    events_.OnTrouble(Trouble::kLogDiskFull, "");
    role_.Post([this] { Run(); });  // for what came meanwhile
  }
  Cut();
}

bool LogWriter::Cut() {
  raft::Index index = 0;
  {
    MutexLock lock(mu_);
    index = std::exchange(cut_, 0);
  }
  if (failed_) return false;
  bool more = false;
  if (index != 0) {
    const uint64_t segments = log_.stats().segments;
    if (absl::Status s = log_.CutPrefix(index); !s.ok()) return Fail(s, "cutting the log"), false;
    more = log_.stats().segments < segments;
    // Soon: what waits to be written goes first.
    if (more) CutPrefix(index);
  }
  // Also of what was written: here nobody waits for it any more.
  metrics_.log_bytes.Set(static_cast<double>(log_.stats().live_bytes));
  return more;
}

absl::Status LogWriter::AppendAndSync(const WriteRequest& write) {
  if (write.entries.empty() && !write.hard_state) return absl::OkStatus();
  Clock::Duration begin = clock_.Monotonic();
  KDB_RETURN_IF_ERROR(log_.Append(write.entries, write.hard_state));
  Clock::Duration appended = clock_.Monotonic();
  if (absl::Status s = log_.Sync(); !s.ok())
    return absl::DataLossError(s.ToString());  // whatever it is: never again
  const auto wait = begin - last_write_ < kMarkAfterInStream ? kMarkAfterInStream : kMarkAfter;
  const Clock::Duration due = std::max(last_write_, woken_at_.load(std::memory_order_relaxed));
  last_write_ = clock_.Monotonic();
  NoteSync(write, last_write_ - due);
  mark_due_ = last_write_ + wait;
  marked_ = false;
  metrics_.append_seconds.Observe(Seconds(appended - begin));
  metrics_.fsync_seconds.Observe(Seconds(last_write_ - appended));
  if (!write.entries.empty())
    metrics_.entries_per_fsync.Observe(static_cast<double>(write.entries.size()));
  ArmMark(wait);
  return absl::OkStatus();
}

// Nothing was written and the log is whole: it goes on when there is room. Until then Run is not
// posted, for scheduled_ stays true.
void LogWriter::RetryLater(const absl::Status& why) {
  if (!std::exchange(full_, true)) {
    MutexLock lock(mu_);
    scheduled_ = true;
    events_.OnTrouble(Trouble::kLogDiskFull, std::string(why.message()));
  }
  role_.PostAfter(kRetryAfter, [this] { DoWork(); });
}

void LogWriter::Fail(const absl::Status& status, std::string_view what) {
  failed_ = true;
  events_.OnFailed(WithContext(what, status));
}

void LogWriter::ArmMark(std::chrono::nanoseconds delay) {
  if (std::exchange(mark_armed_, true)) return;
  role_.PostWithin(delay, [this] { MarkIfIdle(); });
}

void LogWriter::MarkIfIdle() {
  mark_armed_ = false;
  if (failed_ || marked_) return;
  const Clock::Duration now = clock_.Monotonic();
  if (now < mark_due_) return ArmMark(mark_due_ - now);
  absl::Status status = Mark();
  if (IsShortage(status)) return;  // the next write brings another occasion
  if (!status.ok()) Fail(status, "marking the log");
}

absl::Status LogWriter::Mark() {
  std::optional<raft::HardState> hard_state;
  {
    MutexLock lock(mu_);
    hard_state = deferred_;
  }
  if (hard_state) {
    // On a full disk it stays for the next write, which may announce a change of members: to
    // acknowledge that is to know for good that the change is committed.
    KDB_RETURN_IF_ERROR(log_.Append({}, hard_state));
    MutexLock lock(mu_);
    if (deferred_ == hard_state) deferred_.reset();
  }
  marked_ = true;
  return log_.Mark();
}

void LogWriter::MarkCleanly() {
  // The process ends anyway: a log without its mark is only less exact about a torn tail.
  if (!failed_) Mark().IgnoreError();
}

}  // namespace kdb::raftnode
