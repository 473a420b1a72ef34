#include "pkg/server/backup_source.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "pkg/base/architecture.h"
#include "pkg/base/status.h"
#include "pkg/server/group_mark.h"

namespace kdb::server {

BackupSource::BackupSource(const Parts& parts)
    : parts_(parts),
      hold_seconds_(parts.metrics.AddLatency(
          "kdb_backup_hold_seconds", "Duration of the leader's write pause for a recovery point")),
      timers_(parts.executors.raft),
      reads_(parts.executors.catch_up) {}

void BackupSource::Close() {
  timers_.Close();
  reads_.Close();
}

void BackupSource::Mark(const backuppb::MarkRequest& request, Done<backuppb::MarkReply> done) {
  Done<backuppb::MarkReply> dated =
      [this, arrived = parts_.clock.Monotonic(),
       done = std::move(done)](absl::StatusOr<backuppb::MarkReply> reply) mutable {
        if (reply.ok()) AddTimes(arrived, *reply);
        done(std::move(reply));
      };
  if (request.hold_ms() == 0) return MarkCommitted(0, std::move(dated));
  HoldAndMark(std::min(std::chrono::milliseconds(request.hold_ms()), kLongestHold),
              std::move(dated));
}

// The clocks are read after the state, because a new leader may not have known log time before.
void BackupSource::AddTimes(Clock::Duration arrived, backuppb::MarkReply& reply) const {
  const int64_t waited_ms = (parts_.clock.Monotonic() - arrived) / std::chrono::milliseconds(1);
  reply.set_wall_ms(parts_.clock.WallMillis() - waited_ms);
  const std::optional<exec::LogCalendar> calendar = parts_.proposer.Calendar();
  if (!calendar || !parts_.proposer.Synced()) return;
  const int64_t now_ms = parts_.proposer.NowMs();
  if (now_ms < reply.mark().log_time_ms()) return;  // it will step with the next entry
  reply.mutable_mark()->set_asked_log_time_ms(now_ms - waited_ms);
  reply.set_group_time_ms(calendar->WallOf(now_ms) - waited_ms);
}

void BackupSource::HoldAndMark(std::chrono::milliseconds limit, Done<backuppb::MarkReply> done) {
  struct Call {
    Done<backuppb::MarkReply> done;
    uint64_t hold = 0;
  };
  // Shared with the tick's callback. Both use it only in tasks of reads_, this one first.
  auto call = std::make_shared<Call>(Call{std::move(done)});
  auto on_tick = [this, call](const absl::StatusOr<Payload>& tick) {
    reads_.Post([this, call, status = tick.status()] {
      if (status.ok()) return MarkCommitted(call->hold, std::move(call->done));
      EndHold(call->hold);
      call->done(absl::UnavailableError(status.message()));
    });
  };
  reads_.Post([this, call, on_tick, limit] {
    const absl::StatusOr<uint64_t> hold = parts_.proposer.Hold(on_tick);
    if (!hold.ok()) return call->done(hold.status());
    call->hold = *hold;
    held_since_ = parts_.clock.Monotonic();
    timers_.PostAfter(limit, [this, hold = *hold] { EndHold(hold); });
  });
}

void BackupSource::MarkCommitted(uint64_t hold, Done<backuppb::MarkReply> done) {
  parts_.node.Read([this, hold, done = std::move(done)](const absl::Status& read) mutable {
    reads_.Post([this, hold, read, done = std::move(done)]() mutable {
      absl::StatusOr<backuppb::MarkReply> reply = absl::UnavailableError(read.message());
      if (read.ok()) reply = ReadMark(hold);
      if (!reply.ok()) EndHold(hold);
      done(std::move(reply));
    });
  });
}

absl::StatusOr<backuppb::MarkReply> BackupSource::ReadMark(uint64_t hold) const {
  backuppb::MarkReply reply;
  KDB_ASSIGN_OR_RETURN(*reply.mutable_mark(),
                       ReadGroupMark(parts_.gid, *parts_.state.engine().NewSnapshot()));
  reply.set_hold(hold);
  reply.set_architecture(Architecture());
  return reply;
}

bool BackupSource::EndHold(uint64_t hold) {
  const Clock::Duration since = held_since_;
  if (!parts_.proposer.Release(hold)) return false;
  hold_seconds_.Observe(Seconds(parts_.clock.Monotonic() - since));
  return true;
}

// Writes may go on at once. The read only has to show that no other leader had logged any before.
void BackupSource::Release(const backuppb::ReleaseRequest& request,
                           Done<backuppb::ReleaseReply> done) {
  if (!EndHold(request.hold()))
    return done(absl::AbortedError("the write pause had already ended"));
  parts_.node.Read([done = std::move(done)](const absl::Status& read) mutable {
    if (!read.ok()) return done(absl::AbortedError("the leader changed during the write pause"));
    done(backuppb::ReleaseReply());
  });
}

void BackupSource::KeepLog(const backuppb::KeepLogRequest& request) {
  parts_.node.KeepLog(request.reader(),
                      request.done() ? std::nullopt : std::optional(request.index()));
}

void BackupSource::ReadLog(const backuppb::ReadLogRequest& request,
                           Done<backuppb::ReadLogReply> done) {
  if (request.whole() && !parts_.fenced) {
    return done(absl::FailedPreconditionError("this member is not fenced: its log may change"));
  }
  const raft::Index last = std::min(
      request.last(), request.whole() ? parts_.node.End().index : parts_.state.applied_index());
  if (request.first() > last) return done(backuppb::ReadLogReply());
  auto answer =
      [done = std::move(done)](const absl::StatusOr<std::vector<raft::Entry>>& entries) mutable {
        if (!entries.ok()) return done(entries.status());
        backuppb::ReadLogReply reply;
        for (const raft::Entry& entry : *entries) {
          raftpb::Entry& out = *reply.add_entries();
          out.set_index(entry.index);
          out.set_term(entry.term);
          out.set_type(static_cast<uint32_t>(entry.type));
          out.mutable_data()->assign(entry.data.view());
        }
        done(std::move(reply));
      };
  parts_.node.ReadLog(request.first(), last + 1, kLogBytesPerCall, std::move(answer));
}

}  // namespace kdb::server
