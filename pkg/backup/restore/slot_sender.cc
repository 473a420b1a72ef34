#include "pkg/backup/restore/slot_sender.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/base/apply_levels.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/expiry_hold.h"
#include "pkg/kv/moves/pass_reader.h"
#include "pkg/kv/time_crossing.h"
#include "pkg/routing/import_sender.h"

namespace kdb::backup {
namespace {

constexpr size_t kPortionSlots = 16;
constexpr size_t kPutBytes = 512 << 10;
constexpr int64_t kLeastHoldMs = 3'600'000;
constexpr int kPortionTries = 10;  // each outlasts an election
constexpr int kLeaderlessTries = 2;

}  // namespace

std::vector<std::pair<uint64_t, std::vector<shard::Slot>>> CutIntoPortions(
    std::span<const shard::Slot> slots, const shard::SlotGroups& owners) {
  std::vector<shard::Slot> by_owner(slots.begin(), slots.end());
  std::ranges::stable_sort(by_owner, {}, [&owners](shard::Slot slot) { return owners[slot]; });
  std::vector<std::pair<uint64_t, std::vector<shard::Slot>>> portions;
  for (const shard::Slot slot : by_owner) {
    if (portions.empty() || portions.back().first != owners[slot] ||
        portions.back().second.size() == kPortionSlots) {
      portions.emplace_back().first = owners[slot];
    }
    portions.back().second.push_back(slot);
  }
  return portions;
}

SlotSender::SlotSender(const storage::Engine& engine, uint64_t from, const Progress& progress,
                       ImportTarget& target, FillPlan& plan)
    : engine_(engine),
      from_(from),
      progress_(progress),
      target_(target),
      plan_(plan),
      activity_(fmt::format("sending the keys of group {}", from)) {}

absl::Status SlotSender::Load(std::span<const shard::Slot> slots) {
  KDB_ASSIGN_OR_RETURN(system_, storage::ReadSystemRecord(engine_));
  KDB_ASSIGN_OR_RETURN(slots_, kv::Slots::Load(engine_));
  total_keys_ = KeysOf(slots);
  return absl::OkStatus();
}

absl::Status SlotSender::ChooseClock() {
  KDB_ASSIGN_OR_RETURN(const exec::ExpiryHold hold, exec::ReadHold(engine_));
  const int64_t since_ms = kv::HeldSince(hold, system_.log_time_ms);
  exec::LogCalendar calendar = plan_.calendars[from_];
  // The target joins the starts of all holds. If log time jumped during this one, the calendar
  // is wrong for its start, and the other groups' keys would be shifted by the jump.
  if (since_ms != 0 && hold.lead_ms == 0 &&
      since_ms <= calendar.WallOf(system_.log_time_ms) + kv::kMaxWallSkewMs) {
    calendar = {};
  }
  clock_ = wire::SourceClock{.right_from_ms = calendar.right_from_ms(), .held_since_ms = since_ms};
  return absl::OkStatus();
}

// A backup may be dated after the target's clocks. Each portion would then raise the target's log
// time again, because each begin uses the target's newest calendar. The offset maps the backup's
// time to the target's present, so keys keep their TTLs. A target adopts a hold with its first
// portion. That one gets no offset, because the hold must start at the same time in all targets.
// Afterwards a target with a hold joins the starts, and only one without a hold uses the offset.
absl::Status SlotSender::KeepOutOfFuture(uint64_t gid) {
  const bool serves = plan_.serving.contains(gid) && !KDB_MUTANT(held_copy_lifts_log_time);
  if (clock_.held_since_ms != 0 && !serves) return absl::OkStatus();
  const auto calendar = exec::LogCalendar::RightFrom(clock_.right_from_ms);
  const wire::Import question{
      .move = plan_.move,
      .level = kClockLevel,
      .clock = wire::SourceClock{.right_from_ms = calendar.right_from_ms()}};
  KDB_RETURN_IF_ERROR(Insist(gid, [&] { return target_.Send(gid, question); }));
  const int64_t age_ms =
      calendar.WallOf(target_.LastAnswerMs()) - calendar.WallOf(system_.log_time_ms);
  clock_.offset_ms = std::min(clock_.offset_ms, age_ms);
  return absl::OkStatus();
}

absl::Status SlotSender::Transfer(uint64_t gid, Portion portion, bool with_shared) {
  KDB_RETURN_IF_ERROR(KeepOutOfFuture(gid));
  // `own` follows only if every op was answered OK, so the seal need not wait for the puts.
  KDB_RETURN_IF_ERROR(Insist(gid, [&] {
    KDB_RETURN_IF_ERROR(BeginAndSend(gid, portion, with_shared));
    return Seal(gid, portion, with_shared);
  }));
  sent_keys_ += KeysOf(portion);
  return Own(gid, portion, /*attempt=*/0);
}

// An offset would outlast the wrong clock that it makes up for. Without one, `own` lifts a log time
// that is still behind, and no begin follows that.
absl::Status SlotSender::Copy(uint64_t gid, Portion portion) {
  KDB_RETURN_IF_ERROR(
      Insist(gid, [&] { return BeginAndSend(gid, portion, /*with_shared=*/false); }));
  sent_keys_ += KeysOf(portion);
  return absl::OkStatus();
}

absl::Status SlotSender::Finish(uint64_t gid, Portion portion, bool with_shared) {
  kv::DirtySlots shared;
  if (with_shared) shared[shard::kSystemSlot].all = true;
  absl::Status sealed = SendChanges(gid, portion, std::move(shared));
  if (sealed.ok()) sealed = Seal(gid, portion, with_shared);
  sealed.Update(target_.Drain());
  KDB_RETURN_IF_ERROR(sealed);
  return Own(gid, portion, plan_.attempt);
}

absl::Status SlotSender::Insist(uint64_t gid, absl::FunctionRef<absl::Status()> send) {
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

absl::Status SlotSender::BeginAndSend(uint64_t gid, Portion portion, bool with_shared) {
  KDB_RETURN_IF_ERROR(target_.Send(gid, NewOp(wire::ImportKind::kBegin, portion)));
  kv::DirtySlots dirty;
  for (const shard::Slot slot : portion) dirty[slot].all = true;
  if (with_shared) dirty[shard::kSystemSlot].all = true;
  return SendChanges(gid, portion, std::move(dirty));
}

absl::Status SlotSender::SendChanges(uint64_t gid, Portion portion, kv::DirtySlots changes) {
  kv::PassReader reader(engine_, std::move(changes));
  wire::Import put = NewOp(wire::ImportKind::kPut, portion);
  while (!reader.done()) {
    const absl::StatusOr<std::string> next = reader.Next(kPutBytes);
    if (!next.ok()) {
      return absl::DataLossError(
          fmt::format("the copy of group {}: {}", from_, std::string(next.status().message())));
    }
    put.changes = *next;
    if (!next->empty()) KDB_RETURN_IF_ERROR(target_.Send(gid, put));
    progress_(activity_, sent_keys_ + reader.keys(), total_keys_);
  }
  return absl::OkStatus();
}

absl::Status SlotSender::Seal(uint64_t gid, Portion portion, bool with_shared) {
  if (with_shared) KDB_RETURN_IF_ERROR(RenewHold(gid, portion));
  if (portion.front() == 0) KDB_RETURN_IF_ERROR(DropLimitOfDatabase0(gid, portion));
  wire::Import seal = NewOp(wire::ImportKind::kSeal, portion);
  for (const shard::Slot slot : portion) {
    seal.counts.push_back({slots_.Keys(slot), slots_.Expires(slot), slots_.Deletion(slot)});
  }
  return target_.Send(gid, seal);
}

absl::Status SlotSender::Own(uint64_t gid, Portion portion, uint64_t attempt) {
  wire::Import own = NewOp(wire::ImportKind::kOwn, portion);
  own.attempt = attempt;
  own.rev = std::max(system_.rev, plan_.least_rev);
  KDB_RETURN_IF_ERROR(Insist(gid, [&] { return target_.Send(gid, own); }));
  plan_.serving.insert(gid);
  for (const shard::Slot slot : portion) plan_.done.set(slot);
  return plan_.on_owned ? plan_.on_owned(gid, portion) : absl::OkStatus();
}

// Otherwise the hold may have ended by now, and its keys would be deleted as they arrive.
absl::Status SlotSender::RenewHold(uint64_t gid, Portion portion) {
  KDB_ASSIGN_OR_RETURN(exec::ExpiryHold hold, exec::ReadHold(engine_));
  if (plan_.now_ms == 0 || !hold.Holds(system_.log_time_ms)) return absl::OkStatus();
  const int64_t left_ms = std::max(hold.LeftMs(system_.log_time_ms), kLeastHoldMs);
  hold.end_ms = plan_.now_ms + left_ms;
  if (plan_.held_until_ms == 0 || hold.end_ms < plan_.held_until_ms) {
    plan_.held_until_ms = hold.end_ms;
  }
  const auto calendar = exec::LogCalendar::RightFrom(clock_.right_from_ms);
  hold.end_ms = calendar.LogOf(hold.end_ms);
  // Without a calendar, the target takes over this log time, which may be ahead of the clocks.
  if (calendar.right()) hold.end_ms = std::max(hold.end_ms, system_.log_time_ms + left_ms);
  hold.changed_ms = std::max(hold.changed_ms, calendar.LogOf(plan_.now_ms));
  return SendChange(gid, portion, {.key = exec::HoldKey(), .value = exec::EncodeHold(hold)});
}

// Only a standalone can have that limit. In a cluster, nobody could remove it.
absl::Status SlotSender::DropLimitOfDatabase0(uint64_t gid, Portion portion) {
  KDB_ASSIGN_OR_RETURN(const exec::DatabaseRecord record, exec::DatabaseRecordOf(engine_, 0));
  if (record.limit.max_bytes == 0) return absl::OkStatus();
  plan_.dropped_limit = true;
  return SendChange(gid, portion,
                    {.kind = wire::Change::Kind::kDelete, .key = exec::DatabaseKey(0)});
}

absl::Status SlotSender::SendChange(uint64_t gid, Portion portion, const wire::Change& change) {
  wire::ChangesBuilder builder;
  builder.Add(change);
  const std::string changes = builder.Finish();
  wire::Import put = NewOp(wire::ImportKind::kPut, portion);
  put.changes = changes;
  return target_.Send(gid, put);
}

wire::Import SlotSender::NewOp(wire::ImportKind kind, Portion portion) const {
  const bool timed = kind == wire::ImportKind::kBegin || kind == wire::ImportKind::kSeal;
  return {.kind = kind,
          .move = plan_.move,
          .attempt = plan_.attempt,
          .level = system_.apply_level,
          .log_time_ms = system_.log_time_ms,
          .slots = {portion.begin(), portion.end()},
          .clock = timed ? std::optional(clock_) : std::nullopt};
}

uint64_t SlotSender::KeysOf(Portion slots) const {
  uint64_t keys = 0;
  for (const shard::Slot slot : slots) keys += slots_.Keys(slot);
  return keys;
}

}  // namespace kdb::backup
