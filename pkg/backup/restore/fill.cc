#include "pkg/backup/restore/fill.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "pkg/backup/marks.h"
#include "pkg/backup/restore/point_replay.h"
#include "pkg/base/apply_levels.h"
#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/expiry_hold.h"
#include "pkg/kv/moves/pass_reader.h"
#include "pkg/kv/slots.h"
#include "pkg/kv/time_crossing.h"
#include "pkg/routing/import_sender.h"
#include "pkg/storage/system_record.h"

namespace kdb::backup {
namespace {

constexpr size_t kPortionSlots = 16;
constexpr size_t kPutBytes = 512 << 10;
constexpr int64_t kLeastHoldMs = 3'600'000;
constexpr int kPortionTries = 10;  // each outlasts an election
constexpr int kLeaderlessTries = 2;

// Sends the slots of one replayed group.
class GroupSender {
 public:
  GroupSender(const storage::Engine& engine, uint64_t from, const Progress& progress,
              ImportTarget& target, FillPlan& plan)
      : engine_(engine), from_(from), progress_(progress), target_(target), plan_(plan) {}

  absl::Status SendAll(const std::map<uint64_t, std::vector<shard::Slot>>& by_owner) {
    KDB_ASSIGN_OR_RETURN(system_, storage::ReadSystemRecord(engine_));
    KDB_ASSIGN_OR_RETURN(slots_, kv::Slots::Load(engine_));
    for (const auto& [gid, slots] : by_owner) {
      for (const shard::Slot slot : slots) total_keys_ += slots_.Keys(slot);
    }
    for (const auto& [gid, slots] : by_owner) {
      KDB_RETURN_IF_ERROR(ChooseClock(gid));
      for (size_t i = 0; i < slots.size(); i += kPortionSlots) {
        const auto portion = std::span(slots).subspan(i, std::min(kPortionSlots, slots.size() - i));
        const absl::Status sent = SendPortion(gid, portion, /*with_shared=*/i == 0);
        if (!sent.ok()) return WithContext(fmt::format("cannot fill group {}", gid), sent);
      }
    }
    return absl::OkStatus();
  }

 private:
  using Portion = std::span<const shard::Slot>;

  // Servers of an earlier release convert no times. They can still take older records, and then
  // take over their log time.
  absl::Status ChooseClock(uint64_t gid) {
    clock_.reset();
    if (system_.apply_level < kClockLevel) {
      const wire::Import question{.move = plan_.move, .level = kClockLevel};
      absl::Status asked = Insist(gid, [&] { return target_.Send(gid, question); });
      if (!asked.ok()) return absl::IsUnimplemented(asked) ? absl::OkStatus() : asked;
    }
    KDB_ASSIGN_OR_RETURN(const exec::ExpiryHold hold, exec::ReadHold(engine_));
    const int64_t since_ms = kv::HeldSince(hold, system_.log_time_ms);
    exec::LogCalendar calendar = plan_.calendars[from_];
    // The target joins the starts of all holds. If log time jumped during this one, the calendar
    // is wrong for its start, and the other groups' keys would be shifted by the jump.
    if (since_ms != 0 && hold.lead_ms == 0 &&
        since_ms <= calendar.WallOf(system_.log_time_ms) + kv::kMaxWallSkewMs) {
      calendar = {};
    }
    clock_ =
        wire::SourceClock{.right_from_ms = calendar.right_from_ms(), .held_since_ms = since_ms};
    return absl::OkStatus();
  }

  // A backup may be dated after the target's clocks. Each portion would then raise the target's log
  // time again, because each begin uses the target's newest calendar. The offset maps the backup's
  // time to the target's present, so keys keep their TTLs. A target adopts a hold with its first
  // portion. That one gets no offset, because the hold must start at the same time in all targets.
  // Afterwards a target with a hold joins the starts, and only one without a hold uses the offset.
  absl::Status KeepOutOfFuture(uint64_t gid) {
    const bool serves = plan_.serving.contains(gid) && !KDB_MUTANT(held_copy_lifts_log_time);
    if (!clock_ || (clock_->held_since_ms != 0 && !serves)) return absl::OkStatus();
    const auto calendar = exec::LogCalendar::RightFrom(clock_->right_from_ms);
    const wire::Import question{
        .move = plan_.move,
        .level = kClockLevel,
        .clock = wire::SourceClock{.right_from_ms = calendar.right_from_ms()}};
    KDB_RETURN_IF_ERROR(Insist(gid, [&] { return target_.Send(gid, question); }));
    const int64_t age_ms =
        calendar.WallOf(target_.LastAnswerMs()) - calendar.WallOf(system_.log_time_ms);
    clock_->offset_ms = std::min(clock_->offset_ms, age_ms);
    return absl::OkStatus();
  }

  absl::Status SendPortion(uint64_t gid, Portion portion, bool with_shared) {
    KDB_RETURN_IF_ERROR(KeepOutOfFuture(gid));
    KDB_RETURN_IF_ERROR(Insist(gid, [&] { return SendRecords(gid, portion, with_shared); }));
    wire::Import own = NewOp(wire::ImportKind::kOwn, portion);
    own.attempt = 0;
    own.rev = std::max(system_.rev, plan_.least_rev);
    KDB_RETURN_IF_ERROR(Insist(gid, [&] { return target_.Send(gid, own); }));
    plan_.serving.insert(gid);
    for (const shard::Slot slot : portion) {
      plan_.done.set(slot);
      sent_keys_ += slots_.Keys(slot);
    }
    return plan_.on_owned ? plan_.on_owned(gid, portion) : absl::OkStatus();
  }

  absl::Status Insist(uint64_t gid, absl::FunctionRef<absl::Status()> send) {
    for (int tries = 1, leaderless = 0;; ++tries) {
      const absl::Status sent = send();
      absl::Status status = target_.Drain();
      status.Update(sent);
      if (!absl::IsUnavailable(status) || tries == kPortionTries) return status;
      if (plan_.before_retry) KDB_RETURN_IF_ERROR(plan_.before_retry(gid));
      // A slow group gets all tries, but not one that had no leader for two whole deadlines.
      leaderless = routing::IsLeaderless(status) ? leaderless + 1 : 0;
      if (leaderless == kLeaderlessTries) return status;
      ++plan_.attempt;
    }
  }

  // The shared records are the scripts, and those of kv::SharedRecordKeys.
  absl::Status SendRecords(uint64_t gid, Portion portion, bool with_shared) {
    KDB_RETURN_IF_ERROR(target_.Send(gid, NewOp(wire::ImportKind::kBegin, portion)));
    kv::DirtySlots dirty;
    for (const shard::Slot slot : portion) dirty[slot].all = true;
    if (with_shared) dirty[shard::kSystemSlot].all = true;
    kv::PassReader reader(engine_, std::move(dirty));
    wire::Import put = NewOp(wire::ImportKind::kPut, portion);
    while (!reader.done()) {
      const absl::StatusOr<std::string> changes = reader.Next(kPutBytes);
      if (!changes.ok())
        return absl::DataLossError(fmt::format("the copy of group {}: {}", from_,
                                               std::string(changes.status().message())));
      put.changes = *changes;
      if (!changes->empty()) KDB_RETURN_IF_ERROR(target_.Send(gid, put));
      progress_(activity_, sent_keys_ + reader.keys(), total_keys_);
    }
    if (with_shared) KDB_RETURN_IF_ERROR(RenewHold(gid, portion));
    if (portion.front() == 0) KDB_RETURN_IF_ERROR(DropLimitOfDatabase0(gid, portion));
    // `own` follows only if every op was answered OK, so the seal need not wait for the puts.
    wire::Import seal = NewOp(wire::ImportKind::kSeal, portion);
    for (const shard::Slot slot : portion) {
      seal.counts.push_back({slots_.Keys(slot), slots_.Expires(slot), slots_.Deletion(slot)});
    }
    return target_.Send(gid, seal);
  }

  // Otherwise the hold may have ended by now, and its keys would be deleted as they arrive.
  absl::Status RenewHold(uint64_t gid, Portion portion) {
    KDB_ASSIGN_OR_RETURN(exec::ExpiryHold hold, exec::ReadHold(engine_));
    if (plan_.now_ms == 0 || !hold.Holds(system_.log_time_ms)) return absl::OkStatus();
    const int64_t left_ms = std::max(hold.LeftMs(system_.log_time_ms), kLeastHoldMs);
    hold.end_ms = plan_.now_ms + left_ms;
    if (plan_.held_until_ms == 0 || hold.end_ms < plan_.held_until_ms) {
      plan_.held_until_ms = hold.end_ms;
    }
    const auto calendar = exec::LogCalendar::RightFrom(clock_ ? clock_->right_from_ms : 0);
    hold.end_ms = calendar.LogOf(hold.end_ms);
    // Without a calendar, the target takes over this log time, which may be ahead of the clocks.
    if (calendar.right()) hold.end_ms = std::max(hold.end_ms, system_.log_time_ms + left_ms);
    hold.changed_ms = std::max(hold.changed_ms, calendar.LogOf(plan_.now_ms));
    return SendChange(gid, portion, {.key = exec::HoldKey(), .value = exec::EncodeHold(hold)});
  }

  // Only a standalone can have that limit. In a cluster, nobody could remove it.
  absl::Status DropLimitOfDatabase0(uint64_t gid, Portion portion) {
    KDB_ASSIGN_OR_RETURN(const exec::DatabaseRecord record, exec::DatabaseRecordOf(engine_, 0));
    if (record.limit.max_bytes == 0) return absl::OkStatus();
    plan_.dropped_limit = true;
    return SendChange(gid, portion,
                      {.kind = wire::Change::Kind::kDelete, .key = exec::DatabaseKey(0)});
  }

  absl::Status SendChange(uint64_t gid, Portion portion, const wire::Change& change) {
    wire::ChangesBuilder builder;
    builder.Add(change);
    const std::string changes = builder.Finish();
    wire::Import put = NewOp(wire::ImportKind::kPut, portion);
    put.changes = changes;
    return target_.Send(gid, put);
  }

  wire::Import NewOp(wire::ImportKind kind, Portion portion) const {
    const bool timed = kind == wire::ImportKind::kBegin || kind == wire::ImportKind::kSeal;
    return {.kind = kind,
            .move = plan_.move,
            .attempt = plan_.attempt,
            .level = system_.apply_level,
            .log_time_ms = system_.log_time_ms,
            .slots = {portion.begin(), portion.end()},
            .clock = timed ? clock_ : std::nullopt};
  }

  const storage::Engine& engine_;
  const uint64_t from_;
  const Progress& progress_;
  ImportTarget& target_;
  FillPlan& plan_;
  const std::string activity_ = fmt::format("sending the keys of group {}", from_);
  storage::SystemRecord system_;
  std::optional<wire::SourceClock> clock_;  // for the group that is being filled
  kv::Slots slots_;
  uint64_t total_keys_ = 0;
  uint64_t sent_keys_ = 0;
};

}  // namespace

absl::Status FillFrom(const storage::Engine& state, uint64_t gid,
                      std::span<const shard::Slot> slots, const Progress& progress,
                      ImportTarget& target, FillPlan& plan) {
  std::map<uint64_t, std::vector<shard::Slot>> by_owner;
  for (const shard::Slot slot : slots) by_owner[plan.owners[slot]].push_back(slot);
  return GroupSender(state, gid, progress, target, plan).SendAll(by_owner);
}

absl::Status Fill(Repository& repository, const Point& point, const ReplayOptions& options,
                  ImportTarget& target, FillPlan& plan) {
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (plan.done[slot]) plan.serving.insert(plan.owners[slot]);
  }
  auto send = [&](const GroupPoint& group, const ReplayedGroup& state,
                  std::span<const shard::Slot> slots) {
    plan.calendars[group.mark.gid()] = CalendarAt(point.mark, group.mark.gid());
    return FillFrom(state.engine(), group.mark.gid(), slots, options.progress, target, plan);
  };
  return ReplayPoint(repository, point, options, send,
                     {.skipped = plan.done, .go_on_after_damage = true});
}

}  // namespace kdb::backup
