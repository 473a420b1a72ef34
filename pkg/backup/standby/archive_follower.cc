#include "pkg/backup/standby/archive_follower.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/backup/final_marks.h"
#include "pkg/backup/inventory.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/restore/point_errors.h"
#include "pkg/backup/standby/copy_memory.h"
#include "pkg/backup/stored_log.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

// An object with marks after the last point may begin one interval of uploads before it.
constexpr int64_t kListedBeforeMs = 150'000;

bool HasManyWrites(const backuppb::Mark& from, const backuppb::Mark& to) {
  const uint64_t most = ArchiveFollower::kMostWritesInStep / CopyMemoryDivisor(to.groups_size());
  return std::ranges::any_of(to.groups(), [&from, most](const backuppb::GroupMark& group) {
    const backuppb::GroupMark* before = FindMark(from, group.gid());
    return before != nullptr && group.rev() > before->rev() + most;
  });
}

NextPoint AllRestored(Point point) {
  NextPoint next{.point = std::move(point)};
  for (const GroupPoint& group : next.point.groups) next.restored.insert(group.mark.gid());
  return next;
}

absl::Status WentBackError(const Point& last) {
  return absl::DataLossError(
      fmt::format("the primary went back in time after {}. Promote the standby to keep that state, "
                  "or empty the replayer's directory to follow the primary again",
                  FormatTime(last.mark.time_ms())));
}

absl::Status StaysAtFinalError(const Point& last) {
  return absl::NotFoundError(
      fmt::format("the standby stays at the primary's final recovery point {}, which has all "
                  "writes. The primary's groups have changed since, so later points may not",
                  FormatTime(last.mark.time_ms())));
}

}  // namespace

absl::StatusOr<NextPoint> ArchiveFollower::Start(int64_t time_ms, bool allow_stale) {
  KDB_ASSIGN_OR_RETURN(NextPoint next, Find(time_ms, allow_stale));
  if (time_ms != 0) return next;
  return OrFirstFinal(std::move(next));
}

// Later final marks name the first one. Prune may have deleted it.
absl::StatusOr<NextPoint> ArchiveFollower::OrFirstFinal(NextPoint next) {
  const int64_t first_ms = next.point.mark.demotion().final_ms();
  if (first_ms == 0) return next;
  absl::StatusOr<NextPoint> first = Find(first_ms, /*allow_stale=*/false);
  if (absl::IsNotFound(first.status())) return next;
  if (first.ok() && !FallsShortOfFinal(first->point.mark, next.point.mark)) return next;
  return first;
}

absl::StatusOr<NextPoint> ArchiveFollower::Find(int64_t time_ms, bool allow_stale) {
  KDB_ASSIGN_OR_RETURN(const Inventory inventory, ReadInventory(repository_));
  PointFinder finder(repository_, inventory);
  if (time_ms != 0) {
    KDB_ASSIGN_OR_RETURN(Point point, finder.LastUpTo(time_ms, allow_stale));
    if (point.mark.time_ms() == time_ms) return AllRestored(std::move(point));
    return absl::NotFoundError("the store has no recovery point at " + FormatTime(time_ms));
  }
  absl::StatusOr<Point> newest = finder.Find({.allow_stale = allow_stale});
  // The newest marks may have arrived before their log.
  for (size_t i = inventory.backups.size(); absl::IsDataLoss(newest.status()) && i-- > 0;) {
    absl::StatusOr<Point> backup = finder.Find({.at_ms = inventory.backups[i].mark.time_ms()});
    if (!IsObjectError(backup.status())) newest = std::move(backup);
  }
  KDB_RETURN_IF_ERROR(newest.status());
  return AllRestored(*std::move(newest));
}

absl::StatusOr<NextPoint> ArchiveFollower::After(const Point& last, bool allow_stale) {
  const int64_t last_ms = last.mark.time_ms();
  KDB_ASSIGN_OR_RETURN(std::vector<MarkSpan> spans,
                       repository_.ListMarks(list_from_ms_.value_or(last_ms - kLongestSpanMs)));
  const int64_t seen_ms = std::max(last_ms, passed_over_ms_);
  std::erase_if(spans, [seen_ms](const MarkSpan& span) { return span.last_ms <= seen_ms; });
  list_from_ms_ = std::min(seen_ms - kListedBeforeMs, spans.empty() ? seen_ms : spans[0].first_ms);
  std::erase_if(marks_, [seen_ms](const auto& read) {
    const auto& marks = read.second.marks();
    return marks.empty() || marks.rbegin()->time_ms() <= seen_ms;
  });
  std::vector<MarkSpan> same_chain;
  std::ranges::copy_if(spans, std::back_inserter(same_chain), [&](const MarkSpan& span) {
    return span.chain_ms <= last_ms && (allow_stale || !span.stale);
  });
  absl::StatusOr<NextPoint> next = Continue(same_chain, last, allow_stale);
  if (next.ok() && next->point.mark.demotion().index() != last.mark.demotion().index()) {
    return OrFirstFinal(*std::move(next));
  }
  if (!IsObjectError(next.status())) return next;
  if (passed_over_ms_ > last_ms && (spans.empty() || spans.back().last_ms <= passed_over_ms_)) {
    return StaysAtFinalError(last);
  }
  const auto gap = std::ranges::find_if(
      spans, [last_ms](const MarkSpan& span) { return span.chain_ms > last_ms; });
  if (gap != spans.end()) return AcrossGap(*gap, last, allow_stale);
  if (same_chain.empty() && !spans.empty()) {
    return absl::NotFoundError(fmt::format(
        "a group of the primary has not answered since {}; only a promotion with --allow-stale "
        "takes the other groups' newer writes",
        FormatTime(last_ms)));
  }
  if (same_chain.empty()) return next;
  // Prune deletes marks with their log, so then the oldest mark that is left lies well ahead.
  const bool pruned = same_chain.front().first_ms - seen_ms > kListedBeforeMs;
  return pruned ? StartAgain(last, allow_stale, next.status())
                : AroundMissing(last, allow_stale, next.status());
}

absl::StatusOr<NextPoint> ArchiveFollower::AroundMissing(const Point& last, bool allow_stale,
                                                         const absl::Status& why) {
  const int64_t last_ms = last.mark.time_ms();
  if (std::exchange(stuck_at_ms_, last_ms) != last_ms) stuck_since_ = clock_.Monotonic();
  if (clock_.Monotonic() - stuck_since_ < kPatience) return why;
  return StartAgain(last, allow_stale, why);
}

absl::StatusOr<const backuppb::Marks*> ArchiveFollower::MarksOf(const MarkSpan& span) {
  const std::string name = Repository::NameOf(span);
  if (!marks_.contains(name)) {
    backuppb::Marks marks;
    KDB_RETURN_IF_ERROR(repository_.Read(name, &marks));
    marks_[name] = std::move(marks);
  }
  return &marks_[name];
}

// Returns the marks of one step, the oldest first. Later marks can do without a damaged object.
absl::StatusOr<std::vector<ArchiveFollower::Candidate>> ArchiveFollower::CandidatesOf(
    const std::vector<MarkSpan>& spans, const Point& last) {
  std::vector<Candidate> candidates;
  auto is_beyond_step = [&candidates](int64_t time_ms) {
    return !candidates.empty() &&
           std::chrono::milliseconds(time_ms - candidates.front().mark.time_ms()) > kLongestStep;
  };
  absl::Status unusable;
  for (const MarkSpan& span : spans) {
    if (is_beyond_step(span.first_ms)) break;
    const absl::StatusOr<const backuppb::Marks*> marks = MarksOf(span);
    if (!marks.ok() && !IsObjectError(marks.status())) return marks.status();
    unusable.Update(marks.status());
    if (!marks.ok()) continue;
    for (const backuppb::Mark& mark : (*marks)->marks()) {
      if (mark.time_ms() <= last.mark.time_ms() || is_beyond_step(mark.time_ms())) continue;
      if (!candidates.empty() && HasManyWrites(last.mark, mark)) return candidates;
      if (FallsShortOfFinal(last.mark, mark)) {
        if (candidates.empty()) passed_over_ms_ = std::max(passed_over_ms_, mark.time_ms());
        continue;
      }
      backuppb::Mark raised = WithStaleGroupsOf(last.mark, mark);
      if (!Precedes(last.mark, raised)) continue;
      candidates.push_back({std::move(raised), span.timeline});
      // A step never passes the first final mark of a demotion.
      if (mark.demotion().index() > last.mark.demotion().index()) return candidates;
    }
  }
  if (!candidates.empty()) return candidates;
  KDB_RETURN_IF_ERROR(unusable);
  return absl::NotFoundError(
      fmt::format("the store has no recovery point of cluster {} after {}: check that --store "
                  "names the primary's store, and that the primary's archiver runs",
                  repository_.cluster_id(), FormatTime(last.mark.time_ms())));
}

absl::StatusOr<NextPoint> ArchiveFollower::Continue(const std::vector<MarkSpan>& spans,
                                                    const Point& last, bool allow_stale) {
  KDB_ASSIGN_OR_RETURN(std::vector<Candidate> candidates, CandidatesOf(spans, last));
  std::ranges::reverse(candidates);
  Logs logs;
  absl::StatusOr<NextPoint> next;
  for (const Candidate& candidate : candidates) {
    next = PlanFrom(last, candidate, logs);
    if (!absl::IsNotFound(next.status())) break;
  }
  KDB_RETURN_IF_ERROR(next.status());
  if (!next->restored.empty()) KDB_RETURN_IF_ERROR(AddRestoredGroups(*next, allow_stale));
  return next;
}

absl::StatusOr<NextPoint> ArchiveFollower::PlanFrom(const Point& last, const Candidate& next,
                                                    Logs& logs) {
  NextPoint plan;
  plan.point.mark = next.mark;
  plan.point.catalog = last.catalog;
  plan.point.timeline = next.timeline;
  KDB_ASSIGN_OR_RETURN(plan.point.groups, GroupsToReplay(next.mark));
  for (GroupPoint& group : plan.point.groups) {
    const uint64_t gid = group.mark.gid();
    auto is_same = [gid](const GroupPoint& each) { return each.mark.gid() == gid; };
    if (std::ranges::none_of(last.groups, is_same)) plan.restored.insert(gid);
    const uint64_t after = IndexOf(last.mark, gid);
    if (plan.restored.contains(gid) || after == group.mark.index()) continue;
    const std::pair key(gid, next.timeline);
    if (!logs.contains(key)) {
      KDB_ASSIGN_OR_RETURN(
          logs[key], repository_.ListLogFrom(gid, next.timeline, after + 1, group.mark.index()));
    }
    group.log = SpansTowards(logs[key], after, group.mark.index());
    const uint64_t reached = group.log.empty() ? after : group.log.back().last;
    if (reached >= group.mark.index()) continue;
    return absl::NotFoundError(
        fmt::format("{}/log/{} lacks entry {}", repository_.cluster_id(), gid, reached + 1));
  }
  if (next.mark.users_ms() > last.mark.time_ms()) {
    backuppb::Users users;
    KDB_RETURN_IF_ERROR(repository_.Read(Repository::UsersName(next.mark.users_ms()), &users));
    *plan.point.catalog.mutable_users() = users.users();
  }
  return plan;
}

// A group that gets its first slots comes from the backup that a restore of this point would take.
absl::Status ArchiveFollower::AddRestoredGroups(NextPoint& next, bool allow_stale) {
  KDB_ASSIGN_OR_RETURN(const NextPoint whole, Start(next.point.mark.time_ms(), allow_stale));
  next.point.backup_id = whole.point.backup_id;
  for (GroupPoint& group : next.point.groups) {
    const uint64_t gid = group.mark.gid();
    if (!next.restored.contains(gid)) continue;
    const auto same = std::ranges::find_if(whole.point.groups, [&](const GroupPoint& each) {
      return each.mark.gid() == gid && each.mark.index() == group.mark.index();
    });
    if (same == whole.point.groups.end()) {
      return absl::NotFoundError(fmt::format("no backup leads to the new group {}", gid));
    }
    group.backup = same->backup;
    group.log = same->log;
    group.checks = same->checks;
  }
  return absl::OkStatus();
}

// Only a backup that is newer than the last point can do without the log that is missing.
absl::StatusOr<NextPoint> ArchiveFollower::StartAgain(const Point& last, bool allow_stale,
                                                      const absl::Status& why) {
  KDB_ASSIGN_OR_RETURN(const Inventory inventory, ReadBackups(repository_));
  if (LatestTimeOf(inventory) <= last.mark.time_ms()) {
    return WithContext("waiting for a new backup of the primary", why);
  }
  KDB_ASSIGN_OR_RETURN(NextPoint next, Start(0, allow_stale));
  if (next.point.mark.time_ms() <= last.mark.time_ms()) return why;
  if (FallsShortOfFinal(last.mark, next.point.mark)) return StaysAtFinalError(last);
  for (const backuppb::GroupMark& group : next.point.mark.groups()) {
    const backuppb::GroupMark* before = FindMark(last.mark, group.gid());
    if (before != nullptr && WentBack(*before, group)) return WentBackError(last);
  }
  return next;
}

absl::StatusOr<NextPoint> ArchiveFollower::AcrossGap(const MarkSpan& span, const Point& last,
                                                     bool allow_stale) {
  KDB_ASSIGN_OR_RETURN(const backuppb::Marks* marks, MarksOf(span));
  if (marks->went_back()) return WentBackError(last);
  return StartAgain(
      last, allow_stale,
      absl::NotFoundError("the archive has a gap after " + FormatTime(last.mark.time_ms())));
}

}  // namespace kdb::backup
