#include "pkg/backup/restore/cut.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <vector>

#include "pkg/backup/marks.h"
#include "pkg/backup/restore/whole_rounds.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/kv/entry.h"

namespace kdb::backup {
namespace {

// Each of the two marks dates an entry. Near the chosen time, they may disagree by this much, plus
// the time that their calls took.
constexpr int64_t kCutToleranceMs = 100;

// The two answers to which log time the chosen time was.
struct CutTime {
  int64_t earliest = 0;
  int64_t latest = 0;
  int64_t tolerance = 0;
};

struct CutPlace {
  uint64_t index = 0;
  bool changes_before = false;  // of keys, between the first mark and the place
  bool changes_after = false;
};

absl::Status Uncertain(uint64_t gid, std::string_view why) {
  return absl::AbortedError(fmt::format("group {} {} at that time", gid, why));
}

bool ChangesKeys(const raftpb::Entry& entry) {
  return kv::HasKind(entry.data(), kv::EntryKind::kBatch) ||
         kv::HasKind(entry.data(), kv::EntryKind::kStampedBatch) ||
         kv::HasKind(entry.data(), kv::EntryKind::kExpireKeys) ||
         kv::HasKind(entry.data(), kv::EntryKind::kSetLimit) ||
         kv::HasKind(entry.data(), kv::EntryKind::kMeasurement);
}

bool HasSameClaims(const backuppb::GroupMark& one, const backuppb::GroupMark& other) {
  return std::ranges::equal(one.claims(), other.claims(), [](const auto& a, const auto& b) {
    return a.SerializeAsString() == b.SerializeAsString();
  });
}

bool HasSameLeader(const backuppb::GroupMark& from, const backuppb::GroupMark& to) {
  return from.term() == to.term() && from.asked_log_time_ms() != 0 && to.asked_log_time_ms() != 0;
}

// A leader read its log time at some moment of its mark.
int64_t LongerCallMs(const backuppb::Mark& before, const backuppb::Mark& after) {
  return std::max(EndOf(before) - before.time_ms(), EndOf(after) - after.time_ms());
}

// A write is stamped before it is acknowledged, and a leader's stamps never decrease.
absl::StatusOr<CutPlace> FindPlace(const backuppb::GroupMark& from, const backuppb::GroupMark& to,
                                   CutTime time, StoredLog& log) {
  CutPlace place{.index = from.index()};
  KDB_ASSIGN_OR_RETURN(const std::vector<LogSpan> spans,
                       log.Cover(from.gid(), from.index(), to.index()));
  for (const LogSpan& span : spans) {
    KDB_ASSIGN_OR_RETURN(const backuppb::Segment segment, log.Read(from.gid(), span));
    for (const raftpb::Entry& entry : segment.entries()) {
      if (entry.index() <= place.index || entry.index() > to.index()) continue;
      if (!LeadsTo(entry, to)) return Uncertain(from.gid(), "had a different log");
      const std::optional<int64_t> stamp = StampOf(entry);
      if (!stamp) continue;
      if (*stamp <= std::min(time.latest, time.earliest + time.tolerance)) {
        place.index = entry.index();
        place.changes_before |= ChangesKeys(entry);
      } else if (ChangesKeys(entry)) {
        if (*stamp <= time.latest) return Uncertain(from.gid(), "had no steady clock");
        place.changes_after = true;
        return place;
      }
    }
  }
  return place;
}

absl::StatusOr<backuppb::GroupMark> MarkBetween(const backuppb::GroupMark& from,
                                                const backuppb::GroupMark& to, uint64_t index) {
  if (!HasSameClaims(from, to)) return Uncertain(from.gid(), "migrated slots");
  backuppb::GroupMark between;
  between.set_gid(from.gid());
  between.set_index(index);
  between.set_apply_level(to.apply_level());
  between.set_keys(from.keys());  // near enough for a progress bar
  *between.mutable_claims() = from.claims();
  between.set_loan_steps(to.loan_steps());
  *between.mutable_loans() = from.loans();
  between.set_decisions(from.decisions());
  return between;
}

// Raises `*spread_ms` to what the two marks disagree by.
absl::StatusOr<backuppb::GroupMark> CutGroup(const backuppb::GroupMark& from, int64_t since_from_ms,
                                             const backuppb::GroupMark& to, int64_t until_to_ms,
                                             int64_t took_ms, StoredLog& log, int64_t* spread_ms) {
  const uint64_t gid = from.gid();
  if (from.stale() || to.stale()) {
    backuppb::GroupMark stale = from;
    stale.set_stale(true);
    return stale;
  }
  if (WentBack(from, to)) return Uncertain(gid, "went back in time");
  if (from.index() == to.index()) return from;
  if (!HasSameLeader(from, to)) return Uncertain(gid, "changed its leader");
  const int64_t by_from = from.asked_log_time_ms() + since_from_ms;
  const int64_t by_to = to.asked_log_time_ms() - until_to_ms;
  const CutTime time{std::min(by_from, by_to), std::max(by_from, by_to), kCutToleranceMs + took_ms};
  KDB_ASSIGN_OR_RETURN(const CutPlace place, FindPlace(from, to, time, log));
  if (place.changes_before) *spread_ms = std::max(*spread_ms, time.latest - time.earliest);
  if (!place.changes_after) return to;
  if (!place.changes_before) return from;
  return MarkBetween(from, to, place.index);
}

// Log times differ between groups, so a cut by them may split a transaction. This moves it forward,
// and raises `*spread_ms` to how much later its writes are.
absl::Status KeepRoundsWhole(const backuppb::Mark& before, const backuppb::Mark& after,
                             StoredLog& log, backuppb::Mark& cut, int64_t* spread_ms) {
  WholeRounds rounds;
  WholeRounds::Places places;
  for (const backuppb::GroupMark& group : cut.groups()) {
    const backuppb::GroupMark* to = FindMark(after, group.gid());
    if (group.stale() || to == nullptr || (!HasSlots(group) && !HasSlots(*to))) continue;
    const backuppb::GroupMark& from = *FindMark(before, group.gid());
    // A move could carry one half of a transaction across the cut.
    if (!HasSameClaims(from, *to)) return Uncertain(group.gid(), "migrated slots");
    KDB_RETURN_IF_ERROR(rounds.Read(from, *to, log));
    places[group.gid()].index = group.index();
  }
  if (const bool splits = KDB_MUTANT(cut_ignores_loans); !splits) rounds.Extend(places);
  for (backuppb::GroupMark& group : *cut.mutable_groups()) {
    const auto place = places.find(group.gid());
    if (place == places.end()) continue;
    const backuppb::GroupMark& from = *FindMark(before, group.gid());
    const backuppb::GroupMark& to = *FindMark(after, group.gid());
    if (place->second.index > group.index()) {
      const int64_t earliest = std::min(from.asked_log_time_ms() + cut.time_ms() - before.time_ms(),
                                        to.asked_log_time_ms() + cut.time_ms() - after.time_ms());
      *spread_ms = std::max(*spread_ms, place->second.stamp_ms - earliest);
      group = to;
      if (place->second.index < to.index()) {
        KDB_ASSIGN_OR_RETURN(group, MarkBetween(from, to, place->second.index));
      }
    }
    if (!HasFingerprint(group)) rounds.AddOpenLoans(group);
  }
  return absl::OkStatus();
}

// CalendarAt needs the group's log time at the cut. Its place may be that of either mark.
void DateAtCut(const backuppb::Mark& before, int64_t time_ms, backuppb::GroupMark& group) {
  const backuppb::GroupMark& from = *FindMark(before, group.gid());
  if (group.stale() || from.asked_log_time_ms() == 0) return;
  group.set_asked_log_time_ms(from.asked_log_time_ms() + time_ms - before.time_ms());
}

}  // namespace

absl::StatusOr<backuppb::Mark> CutBetween(const backuppb::Mark& before, const backuppb::Mark& after,
                                          int64_t time_ms, StoredLog& log) {
  backuppb::Mark cut;
  cut.set_time_ms(time_ms);
  cut.set_users_ms(after.users_ms() <= time_ms ? after.users_ms() : before.users_ms());
  cut.set_follows_loans(before.follows_loans() && after.follows_loans());
  cut.set_architecture(before.architecture() == after.architecture() ? after.architecture()
                                                                     : "mixed");
  for (const backuppb::GroupMark& to : after.groups()) {
    if (HasSlots(to) && FindMark(before, to.gid()) == nullptr)
      return Uncertain(to.gid(), "got its first slots");
  }
  const int64_t took_ms = LongerCallMs(before, after);
  int64_t spread_ms = 0;
  for (const backuppb::GroupMark& from : before.groups()) {
    const backuppb::GroupMark* to = FindMark(after, from.gid());
    if (!HasSlots(from) && (to == nullptr || !HasSlots(*to))) {
      *cut.add_groups() = from;
      continue;
    }
    // The archive may leave out the last entries of a group without slots.
    if (to == nullptr ||
        (!HasSlots(*to) &&
         absl::IsDataLoss(log.Cover(from.gid(), from.index(), to->index()).status()))) {
      return Uncertain(from.gid(), "gave its slots away");
    }
    KDB_ASSIGN_OR_RETURN(*cut.add_groups(),
                         CutGroup(from, time_ms - before.time_ms(), *to, after.time_ms() - time_ms,
                                  took_ms, log, &spread_ms));
  }
  if (!HasSameLoanSteps(before, after))
    KDB_RETURN_IF_ERROR(KeepRoundsWhole(before, after, log, cut, &spread_ms));
  for (backuppb::GroupMark& group : *cut.mutable_groups()) DateAtCut(before, time_ms, group);
  if (!SuppliersOf(cut).ok()) return absl::AbortedError("a slot migration was in progress");
  cut.set_ended_ms(time_ms + took_ms + spread_ms + 2);  // both log times are rounded
  return cut;
}

bool CanCutAnywhere(const backuppb::Mark& before, const backuppb::Mark& after) {
  auto is_new = [&](const backuppb::GroupMark& to) {
    return HasSlots(to) && FindMark(before, to.gid()) == nullptr;
  };
  auto is_steady = [&](const backuppb::GroupMark& from) {
    const backuppb::GroupMark* to = FindMark(after, from.gid());
    if (to == nullptr || !HasSlots(*to)) return !HasSlots(from);
    if (!HasSameClaims(from, *to) || WentBack(from, *to)) return false;
    if (from.stale() || to->stale() || from.index() == to->index()) return true;
    const int64_t drift_ms =
        (to->asked_log_time_ms() - after.time_ms()) - (from.asked_log_time_ms() - before.time_ms());
    return HasSameLeader(from, *to) &&
           std::abs(drift_ms) <= kCutToleranceMs + LongerCallMs(before, after);
  };
  return std::ranges::none_of(after.groups(), is_new) &&
         std::ranges::all_of(before.groups(), is_steady);
}

}  // namespace kdb::backup
