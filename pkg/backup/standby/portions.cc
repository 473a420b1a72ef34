#include "pkg/backup/standby/portions.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <utility>

#include "pkg/base/apply_levels.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

// A calendar that is derived from a mark or from two answers can be wrong by about a second, and a
// lead below two seconds counts as none.
constexpr int64_t kLeastCalendarLeadMs = 2000;
constexpr int64_t kCalendarToleranceMs = 3500;

absl::Status FillError(uint64_t gid, const absl::Status& error) {
  return WithContext(fmt::format("cannot fill group {} of the standby", gid), error);
}

}  // namespace

void DropFromPortions(
    absl::FunctionRef<bool(const backuppb::StandbyPortion&, shard::Slot)> is_outdated,
    backuppb::StandbyState& state) {
  google::protobuf::RepeatedPtrField<backuppb::StandbyPortion> kept;
  for (const backuppb::StandbyPortion& portion : state.portions()) {
    backuppb::StandbyPortion rest = portion;
    rest.clear_slots();
    for (const uint32_t slot : portion.slots()) {
      if (!is_outdated(portion, static_cast<shard::Slot>(slot))) rest.add_slots(slot);
    }
    if (!rest.slots().empty()) *kept.Add() = std::move(rest);
  }
  state.mutable_portions()->Swap(&kept);
}

bool CalendarsDiffer(const exec::LogCalendar& one, const exec::LogCalendar& other, int64_t now_ms) {
  return std::abs(one.LogOf(now_ms) - other.LogOf(now_ms)) > kCalendarToleranceMs;
}

Portions::Portions(const Parts& parts) : parts_(parts) {
  const backuppb::StandbyState& state = parts_.volume.state();
  std::ranges::copy(state.owners(), plan_.owners.begin());
  for (const backuppb::StandbyCopy& copy : state.copies()) {
    plan_.calendars[copy.gid()] = exec::LogCalendar::RightFrom(copy.right_from_ms());
  }
}

absl::Status Portions::ForEachPortionOf(uint64_t from, Send send) {
  const Progress silent = NoProgress;
  SlotSender sender(parts_.copies.at(from)->engine(), from, silent, parts_.target, plan_);
  KDB_RETURN_IF_ERROR(sender.Load({}));
  backuppb::StandbyState state = parts_.volume.state();
  for (const backuppb::StandbyPortion& portion : state.portions()) {
    std::vector<shard::Slot> slots(portion.slots().begin(), portion.slots().end());
    std::erase_if(slots, [this](shard::Slot slot) { return plan_.done[slot]; });
    if (portion.from() != from || slots.empty()) continue;
    plan_.attempt = portion.attempt();
    absl::Status sent = send(sender, portion, slots);
    sent.Update(parts_.target.Drain());
    if (sent.ok()) continue;
    absl::Status error = FillError(portion.to(), sent);
    if (!absl::IsFailedPrecondition(sent)) return error;
    state.clear_portions();
    KDB_RETURN_IF_ERROR(parts_.volume.Save(std::move(state)));
    return WithContext("another replayer may be running", error);
  }
  return absl::OkStatus();
}

absl::Status Portions::SendChanges() {
  for (const auto& [from, copy] : parts_.copies) {
    kv::DirtySlots notes = copy->notes().Take();
    if (notes.empty()) continue;
    auto send = [&notes](SlotSender& sender, const auto& portion, SlotSender::Portion slots) {
      kv::DirtySlots changes;
      for (const shard::Slot slot : slots) changes.insert(notes.extract(slot));
      return sender.SendChanges(portion.to(), slots, std::move(changes));
    };
    KDB_RETURN_IF_ERROR(ForEachPortionOf(from, send));
  }
  return absl::OkStatus();
}

// A group answers in its log time, or in wall time if the question has a right calendar. Wall time
// comes second, so a slow answer never looks like a lead.
absl::StatusOr<exec::LogCalendar> Portions::AskForCalendar(uint64_t gid, int64_t* now_ms) {
  auto ask = [&](const wire::Import& question) -> absl::StatusOr<int64_t> {
    absl::Status asked = parts_.target.Send(gid, question);
    asked.Update(parts_.target.Drain());
    if (!asked.ok()) return FillError(gid, asked);
    return parts_.target.LastAnswerMs();
  };
  wire::Import question{.move = plan_.move, .level = kClockLevel};
  KDB_ASSIGN_OR_RETURN(const int64_t log_ms, ask(question));
  question.clock = wire::SourceClock();
  KDB_ASSIGN_OR_RETURN(*now_ms, ask(question));
  const int64_t lead_ms = log_ms - *now_ms;
  return lead_ms > kLeastCalendarLeadMs ? exec::LogCalendar(*now_ms, lead_ms) : exec::LogCalendar();
}

absl::Status Portions::CheckClocks() {
  for (const uint64_t gid : std::set<uint64_t>(plan_.owners.begin(), plan_.owners.end())) {
    int64_t now_ms = 0;
    KDB_ASSIGN_OR_RETURN(const exec::LogCalendar calendar, AskForCalendar(gid, &now_ms));
    backuppb::StandbyState state = parts_.volume.state();
    int64_t& right_from_ms = (*state.mutable_right_from_ms())[gid];
    if (!CalendarsDiffer(calendar, exec::LogCalendar::RightFrom(right_from_ms), now_ms)) continue;
    right_from_ms = calendar.right_from_ms();
    DropFromPortions([gid](const auto& portion, shard::Slot) { return portion.to() == gid; },
                     state);
    KDB_RETURN_IF_ERROR(parts_.volume.Save(std::move(state)));
  }
  return absl::OkStatus();
}

// The clock gives an attempt above those of a lost volume.
uint64_t Portions::NextAttempt() const {
  uint64_t attempt = std::max(plan_.attempt + 1, static_cast<uint64_t>(parts_.clock.WallMillis()));
  for (const backuppb::StandbyPortion& portion : parts_.volume.state().portions()) {
    attempt = std::max(attempt, portion.attempt() + 1);
  }
  return attempt;
}

absl::Status Portions::Fill() {
  std::bitset<shard::kSlots> filled = plan_.done;
  for (const backuppb::StandbyPortion& portion : parts_.volume.state().portions()) {
    for (const uint32_t slot : portion.slots()) filled.set(slot);
  }
  for (const GroupPoint& group : parts_.point.groups) {
    std::vector<shard::Slot> slots = group.slots;
    std::erase_if(slots, [&filled](shard::Slot slot) { return filled[slot]; });
    if (!slots.empty()) KDB_RETURN_IF_ERROR(FillFrom(group, slots));
  }
  return absl::OkStatus();
}

absl::Status Portions::FillFrom(const GroupPoint& group, const std::vector<shard::Slot>& slots) {
  const uint64_t from = group.mark.gid();
  SlotSender sender(parts_.copies.at(from)->engine(), from, parts_.progress, parts_.target, plan_);
  KDB_RETURN_IF_ERROR(sender.Load(slots));
  for (const auto& [to, portion] : CutIntoPortions(slots, plan_.owners)) {
    plan_.attempt = NextAttempt();
    absl::Status copied = sender.ChooseClock();
    if (copied.ok()) copied = sender.Copy(to, portion);
    if (!copied.ok()) return FillError(to, copied);
    backuppb::StandbyState state = parts_.volume.state();
    backuppb::StandbyPortion& added = *state.add_portions();
    added.set_from(from);
    added.set_to(to);
    added.set_attempt(plan_.attempt);
    added.mutable_slots()->Assign(portion.begin(), portion.end());
    KDB_RETURN_IF_ERROR(parts_.volume.Save(std::move(state)));
  }
  return absl::OkStatus();
}

absl::Status Portions::Own() {
  plan_.now_ms = parts_.clock.WallMillis();
  for (const auto& [from, copy] : parts_.copies) {
    std::set<uint64_t> have_shared;
    auto finish = [&](SlotSender& sender, const auto& portion, SlotSender::Portion slots) {
      KDB_RETURN_IF_ERROR(sender.ChooseClock());
      return sender.Finish(portion.to(), slots, have_shared.insert(portion.to()).second);
    };
    KDB_RETURN_IF_ERROR(ForEachPortionOf(from, finish));
  }
  return absl::OkStatus();
}

}  // namespace kdb::backup
