#include "pkg/raftnode/maintenance.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/shortage.h"
#include "pkg/base/status.h"

namespace kdb::raftnode {
namespace {

absl::StatusOr<raft::Index> FlushMachine(StateMachine& machine) {
  KDB_RETURN_IF_ERROR(machine.Flush());
  return machine.PersistedIndex();
}

}  // namespace

Maintenance::Maintenance(const Options& options, StateMachine& machine, FileSystem& fs,
                         GatedExecutor& role, RoleEvents& events, const NodeMetrics& metrics,
                         wal::Wal& log, LogBudget budget)
    : options_(options),
      machine_(machine),
      fs_(fs),
      role_(role),
      events_(events),
      metrics_(metrics),
      log_(log),
      budget_(std::move(budget)),
      unprepared_bytes_(options.wal.segment_bytes),
      disk_(options.disk) {}

void Maintenance::Appended(raft::Index last, size_t bytes) {
  budget_.Appended(last, bytes);
  unprepared_bytes_ += bytes;
  MutexLock lock(disk_mu_);
  forecast_.Logged(bytes);
  forecast_.SetUnflushed(budget_.UnflushedBytes());
  JudgeSpaceLocked();
}

uint64_t Maintenance::RoomForEntries() const {
  MutexLock lock(disk_mu_);
  const std::optional<FileSystem::Space> space = forecast_.Space();
  if (!space) return UINT64_MAX;
  const uint64_t reserve = options_.disk.min_free_bytes;
  return (std::max(space->available_bytes, reserve) - reserve) / 2;
}

raft::Index Maintenance::OnTick(Clock::Duration now, Clock::Duration applying) {
  budget_.Spent(applying);
  bool stale = false;
  {
    MutexLock lock(disk_mu_);
    budget_.SetDiskLevel(disk_.level());
    stale = forecast_.stale();
  }
  bool due = flush_failed_ || budget_.ShouldFlush(now);
  if (due && !flushing_ && now >= next_flush_) StartFlush(now);
  if (unprepared_bytes_ >= options_.wal.segment_bytes / 4) {
    unprepared_bytes_ = 0;
    role_.Post([this] { PrepareSegment(); });
  }
  if (now >= next_space_check_ || (stale && !flushing_)) {
    next_space_check_ = now + kSpaceCheckInterval;
    role_.Post([this] {
      PrepareSegment();  // which gives room back, too
      CheckSpace();
    });
  }
  // Not left to the next flush: that may fail for want of the room which the log takes, and an idle
  // group has none.
  budget_.SetRoom(room_ && !flush_failed_);
  return budget_.Cut();
}

void Maintenance::PrepareSegment() {
  absl::Status status = log_.Prepare();
  // Not done in time, or for want of room, Append does it itself.
  if (status.ok() || IsShortage(status)) return;
  events_.OnFailed(WithContext("preparing the log", status));
}

void Maintenance::StartFlush(Clock::Duration now) {
  flushing_ = true;
  budget_.FlushBegan(now);
  role_.Post([this] {
    absl::StatusOr<raft::Index> persisted = FlushMachine(machine_);
    MeasureSpace();  // before the flushed bytes leave the forecast
    events_.OnFlushed(std::move(persisted));
  });
}

raft::Index Maintenance::Flushed(const absl::StatusOr<raft::Index>& persisted,
                                 Clock::Duration now) {
  flushing_ = false;
  if (persisted.ok()) {
    metrics_.flushes.Increment();
    if (std::exchange(flush_failed_, false)) events_.OnTrouble(Trouble::kFlushDiskFull, "");
    const raft::Index cut = budget_.CutAfterFlush(*persisted);
    MutexLock lock(disk_mu_);
    forecast_.SetUnflushed(budget_.UnflushedBytes());
    JudgeSpaceLocked();
    return cut;
  }
  const absl::Status why = WithContext("flushing the state machine", persisted.status());
  if (!IsShortage(why)) {
    events_.OnFailed(why);
    return 0;
  }
  next_flush_ = now + kFlushRetry;
  if (!std::exchange(flush_failed_, true)) {
    events_.OnTrouble(Trouble::kFlushDiskFull, std::string(why.message()));
  }
  return 0;
}

void Maintenance::CheckSpace() {
  MeasureSpace();
  MutexLock lock(disk_mu_);
  JudgeSpaceLocked();
}

void Maintenance::MeasureSpace() {
  absl::StatusOr<FileSystem::Space> space = fs_.DiskSpace(options_.paths.log());
  MutexLock lock(disk_mu_);
  // Without an answer there is no evidence of trouble; the log itself will tell.
  if (!space.ok()) return forecast_.Forget();
  metrics_.disk_total.Set(static_cast<double>(space->total_bytes));
  metrics_.disk_available.Set(static_cast<double>(space->available_bytes));
  forecast_.Measured(*space);
}

void Maintenance::JudgeSpaceLocked() {
  const std::optional<FileSystem::Space> space = forecast_.Space();
  if (!space || !disk_.Update(*space)) return;
  metrics_.disk_level.Set(static_cast<double>(disk_.level()));
  events_.OnDiskLevel(disk_.level(), fmt::format("{}: {}", options_.paths.log(), disk_.Describe()));
}

}  // namespace kdb::raftnode
