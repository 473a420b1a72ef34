// The archiver takes a mark every second. archiver.cc uploads the marks and their logs.
#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "pkg/backup/final_marks.h"
#include "pkg/backup/inventory.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/take/archiver.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

constexpr int64_t kWrongClockMs = 1000;
constexpr std::chrono::seconds kRepeatSilenceAfter{60};

// A group of the catalog that has slots, and is not in `mark`, keeps its place in `before`.
void AddStaleGroups(const backuppb::Mark& before, const catalog::Catalog& catalog,
                    backuppb::Mark& mark) {
  for (const catalog::Group& group : catalog.groups()) {
    const backuppb::GroupMark* old = FindMark(before, group.gid());
    if (old == nullptr || !HasSlots(*old) || FindMark(mark, group.gid()) != nullptr) continue;
    *mark.add_groups() = *old;
    mark.mutable_groups()->rbegin()->set_stale(true);
  }
}

// Whether no client can change anything after this mark. A rescue still changes slots.
bool IsFinalMark(const backuppb::Mark& mark, const catalog::Catalog& catalog) {
  if (!catalog.has_demotion() || catalog.has_rescue() || IsStale(mark)) return false;
  return std::ranges::all_of(catalog.groups(), [&](const catalog::Group& group) {
    if (group.state() == catalog::Group::REGISTERED || group.state() == catalog::Group::BORN) {
      return true;
    }
    const backuppb::GroupMark* answer = FindMark(mark, group.gid());
    return answer != nullptr && answer->closed_for() == catalog.demotion().index();
  });
}

}  // namespace

// Adds the groups that did not answer, as stale. False: a slot was moving; the next mark has it.
absl::StatusOr<bool> Archiver::Complete(const catalog::Catalog& catalog, backuppb::Mark& mark) {
  absl::Status supplied = marker_.Explain(CheckSupplies(mark, catalog));
  if (supplied.ok()) return true;
  if (mark.groups().empty() || catalog.slots().empty()) return supplied;
  if (marker_.reached_all()) return false;
  AddStaleGroups(previous_, catalog, mark);
  if (previous_.groups().empty()) {
    MutexLock lock(mu_);
    AddStaleGroups(resumed_at_, catalog, mark);
  }
  if (!CheckSupplies(mark, catalog).ok()) return supplied;
  return true;
}

// The groups answer at different moments, so a mark may have a run and lack its lend. It is
// replaced by an exact one, unless no loan has changed. False: this second has no mark.
absl::StatusOr<bool> Archiver::MakeWhole(const catalog::Catalog& catalog, backuppb::Mark& mark) {
  const int missed = std::exchange(missed_marks_, 0);
  if (HasSameLoanSteps(whole_, mark) || KDB_MUTANT(loose_mark_ignores_steps)) return true;
  absl::StatusOr<backuppb::Mark> exact = marker_.TakeExact(catalog.cluster_id(), hold_.limit());
  if (exact.ok()) {
    hold_.Succeeded();
    KDB_ASSIGN_OR_RETURN(const bool complete, Complete(catalog, *exact));
    if (complete) whole_ = mark = *std::move(exact);
    return complete;
  }
  if (!absl::IsAborted(exact.status())) return exact.status();
  hold_.Failed();
  if (IsStale(mark)) return true;  // it promises no whole transactions
  parts_.metrics.missed_marks.Increment();
  missed_marks_ = missed + 1;
  if (std::chrono::seconds(missed_marks_) >= kLongestMarkGap) return exact.status();
  return false;
}

absl::Status Archiver::TakeMark() {
  saw_writes_ = saw_all_groups_ = false;
  const catalog::Catalog catalog = parts_.servers.Catalog();
  KDB_ASSIGN_OR_RETURN(backuppb::Mark mark, marker_.Take(catalog));
  KDB_ASSIGN_OR_RETURN(const bool complete, Complete(catalog, mark));
  if (!complete) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const bool whole, MakeWhole(catalog, mark));
  if (!whole) return absl::OkStatus();
  TellOfSilence(mark);
  saw_writes_ = std::ranges::any_of(mark.groups(), [this](const backuppb::GroupMark& group) {
    const backuppb::GroupMark* before = FindMark(previous_, group.gid());
    return before != nullptr && before->index() != group.index();
  });
  saw_all_groups_ = !IsStale(mark);
  previous_ = mark;
  // A standby would take this mark for a sign of an undo. Only a rescue leaves no closed group.
  const catalog::Demotion& demotion = catalog.demotion();
  const bool had_final = demotion.final_ms() != 0 || requested_for_ == demotion.index();
  if (catalog.has_demotion() && had_final && !HasClosedGroup(mark, demotion.index())) {
    return absl::OkStatus();
  }
  if (IsFinalMark(mark, catalog)) *mark.mutable_demotion() = demotion;
  const uint64_t final_for = mark.demotion().index();
  Waiting waiting{std::move(mark), backuppb::Users()};
  *waiting.users->mutable_users() = catalog.users();
  const std::string users = waiting.users->SerializeAsString();
  if (std::exchange(users_, users) == users) waiting.users.reset();
  backuppb::Mark ordered;
  {
    MutexLock lock(mu_);
    KeepOrderLocked(waiting.mark);
    if (waiting_.size() >= kMaxWaitingMarks) {
      if (!waiting_[1].users) waiting_[1].users = std::move(waiting_[0].users);
      waiting_.pop_front();
    }
    ordered = newest_mark_ = waiting.mark;
    waiting_.push_back(std::move(waiting));
  }
  if (final_for != 0 && std::exchange(requested_for_, final_for) != final_for) {
    upload_requested_ = true;
  }
  TellOfClocks(ordered);
  return absl::OkStatus();
}

// An election takes less time than a gap, and is not worth a warning.
void Archiver::TellOfSilence(const backuppb::Mark& mark) {
  std::vector<uint64_t> silent;
  for (const backuppb::GroupMark& group : mark.groups()) {
    if (group.stale()) silent.push_back(group.gid());
  }
  const Clock::Duration now = parts_.clock.Monotonic();
  if (silent.empty()) {
    if (std::exchange(told_of_silence_, false)) parts_.logger->info("all groups answer again");
    tell_of_silence_at_ = now + kLongestMarkGap;
  } else if (now >= tell_of_silence_at_) {
    const absl::Status why = marker_.Explain(
        absl::UnavailableError(fmt::format("group {} does not answer", fmt::join(silent, ", "))));
    parts_.logger->warn("{}: for now, only --allow-stale restores newer times",
                        std::string(why.message()));
    told_of_silence_ = true;
    tell_of_silence_at_ = now + kRepeatSilenceAfter;
  }
}

bool Archiver::HasWaitingMarks() {
  MutexLock lock(mu_);
  return !waiting_.empty();
}

int64_t Archiver::FinalPointMs(uint64_t demotion) {
  MutexLock lock(mu_);
  if (stored_final_.demotion().index() != demotion) return 0;
  for (const auto& [id, backup] : backups_) {
    if (IsInChainLocked(backup.mark) && Precedes(backup.mark, stored_final_)) {
      return stored_final_.time_ms();
    }
  }
  return 0;
}

bool Archiver::HasBaseBackup() {
  MutexLock lock(mu_);
  bool has_base = false;
  for (const auto& [id, backup] : backups_) has_base |= IsInChainLocked(backup.mark);
  return has_base;
}

bool Archiver::IsInChainLocked(const backuppb::Mark& backup) const {
  return chain_ms_ && backup.time_ms() >= *chain_ms_ && Precedes(chain_start_, backup);
}

void Archiver::TellOfClocks(const backuppb::Mark& mark) {
  const int64_t ahead_ms = marker_.own_clock_ahead_ms();
  ahead_ms_ = std::max<int64_t>(ahead_ms, 0);
  const bool wrong = std::abs(ahead_ms) > kWrongClockMs && !mark.untimed();
  if (!std::exchange(own_clock_wrong_, wrong) && wrong) {
    parts_.logger->warn(
        "this machine's clock is {} ms {} the cluster's; recovery points use the cluster's clock",
        std::abs(ahead_ms), ahead_ms > 0 ? "ahead of" : "behind");
  }
  if (std::exchange(untimed_, mark.untimed()) == mark.untimed()) return;
  if (!mark.untimed()) return parts_.logger->info("point-in-time recovery works again");
  parts_.logger->warn(
      "the clocks have jumped, or are behind {} in the store: for now, only the newest moment can "
      "be restored",
      FormatTime(mark.time_ms()));
}

void Archiver::KeepLog() {
  const catalog::Catalog catalog = parts_.servers.Catalog();
  std::map<uint64_t, uint64_t> after;
  for (const catalog::Group& group : catalog.groups())
    after[group.gid()] = log_.needed_after(group.gid());
  keeper_.Keep(after);
}

// Names need times that grow, also if the clocks are set back. Such a time is not a true one.
void Archiver::KeepOrderLocked(backuppb::Mark& mark) {
  const int64_t shift_ms = std::max<int64_t>(latest_ms_ + 1 - mark.time_ms(), 0);
  latest_ms_ = mark.time_ms() + shift_ms;
  mark.set_time_ms(latest_ms_);
  mark.set_ended_ms(mark.ended_ms() + shift_ms);
  if (shift_ms > 1) mark.set_untimed(true);
  if (shift_ms > kLongestMarkGap.count()) run_.reset();  // it ends in the future
}

}  // namespace kdb::backup
