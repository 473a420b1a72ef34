#include "pkg/backup/restore/restorable_times.h"

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "pkg/backup/marks.h"
#include "pkg/backup/requests.h"
#include "pkg/backup/restore/cut.h"
#include "pkg/backup/restore/point_errors.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

constexpr uint64_t kMarksObjectBytes = 1 << 20;  // an estimate, which bounds the parallel reads

// `window` does not begin before the last of `windows`.
void AppendJoined(const Window& window, std::vector<Window>& windows) {
  if (windows.empty() || windows.back().to_ms + 1 < window.from_ms) windows.push_back(window);
  windows.back().to_ms = std::max(windows.back().to_ms, window.to_ms);
}

// Walks through the recovery points in the order of time, and pairs them as PointFinder::At does.
class AcceptedTimes {
 public:
  AcceptedTimes(const Inventory& inventory, bool with_stale) {
    for (const BackupSummary& backup : inventory.backups) {
      if (with_stale || !backup.mark.untimed()) backups_[backup.mark.time_ms()] = &backup.mark;
    }
  }

  // Objects come in the order of their first times. They overlap if two archivers ran at once.
  void Add(const MarkSpan& span, backuppb::Marks marks) {
    WalkUntil(span.first_ms);
    for (backuppb::Mark& mark : *marks.mutable_marks()) {
      const int64_t time_ms = mark.time_ms();
      if (BackupIn(span.chain_ms, time_ms) == nullptr) continue;
      waiting_.try_emplace(time_ms, Chained{std::move(mark), span.chain_ms});
    }
  }
  void AddUnreadable(const MarkSpan& span) {
    WalkUntil(span.first_ms);
    unreadable_until_ms_ = std::max(unreadable_until_ms_, span.last_ms);
  }

  std::vector<Window> Finish() {
    WalkUntil(INT64_MAX);
    for (const auto& [time_ms, mark] : backups_) accepted_.push_back({time_ms, time_ms});
    std::ranges::sort(accepted_, {}, &Window::from_ms);
    std::vector<Window> joined;
    for (const Window& window : accepted_) AppendJoined(window, joined);
    return joined;
  }
  bool IsBackup(int64_t time_ms) const { return backups_.contains(time_ms); }

 private:
  struct Chained {
    backuppb::Mark mark;
    int64_t chain_ms = 0;
  };

  void WalkUntil(int64_t end_ms) {
    while (!waiting_.empty() && waiting_.begin()->first < end_ms) {
      Chained next = std::move(waiting_.extract(waiting_.begin()).mapped());
      if (next.mark.time_ms() <= unreadable_until_ms_) continue;
      AcceptUpTo(next);
      const int64_t reach_ms = next.mark.time_ms() - kLongestMarkGap.count();
      recent_.push_back(std::move(next));
      while (EndOf(recent_.front().mark) < reach_ms) recent_.pop_front();
    }
  }

  void AcceptUpTo(const Chained& after) {
    const int64_t end_ms = after.mark.time_ms();
    int64_t time_ms = recent_.empty() ? after.chain_ms : recent_.back().mark.time_ms() + 1;
    while (time_ms < end_ms) {
      const int64_t next_ms = std::min(end_ms, NextChange(time_ms));
      if (const backuppb::Mark* before = MarkBefore(time_ms, after)) {
        const int64_t last_ms = std::min(next_ms - 1, Reach(*before, after.mark));
        if (time_ms <= last_ms) AppendJoined({time_ms, last_ms}, accepted_);
      }
      time_ms = next_ms;
    }
    AppendJoined({end_ms, end_ms}, accepted_);
  }

  // Returns the last time that can be restored from this pair.
  static int64_t Reach(const backuppb::Mark& before, const backuppb::Mark& after) {
    if (before.untimed()) return after.time_ms();
    if (!IsDated(before) || !IsDated(after)) return before.time_ms() + kOldMarkReachMs;
    const bool close = after.time_ms() - EndOf(before) <= kLongestMarkGap.count();
    return close && CanCutAnywhere(before, after) ? after.time_ms() : before.time_ms();
  }

  // Returns the next time at which MarkBefore may give another answer.
  int64_t NextChange(int64_t time_ms) const {
    const auto backup = backups_.upper_bound(time_ms);
    int64_t next_ms = backup == backups_.end() ? INT64_MAX : backup->first;
    for (const Chained& each : recent_) {
      if (EndOf(each.mark) > time_ms) next_ms = std::min(next_ms, EndOf(each.mark));
    }
    return next_ms;
  }

  const backuppb::Mark* MarkBefore(int64_t time_ms, const Chained& after) const {
    const backuppb::Mark* before = nullptr;
    for (const Chained& each : recent_) {
      if (each.chain_ms == after.chain_ms && EndOf(each.mark) <= time_ms) before = &each.mark;
    }
    const int64_t since_ms = before != nullptr ? before->time_ms() : after.chain_ms;
    if (since_ms <= unreadable_until_ms_) return nullptr;
    const backuppb::Mark* backup = BackupIn(since_ms, time_ms);
    return backup != nullptr && Precedes(*backup, after.mark) ? backup : before;
  }

  // Returns the last backup of that period, or null.
  const backuppb::Mark* BackupIn(int64_t from_ms, int64_t to_ms) const {
    const auto next = backups_.upper_bound(to_ms);
    if (next == backups_.begin() || std::prev(next)->first < from_ms) return nullptr;
    return std::prev(next)->second;
  }

  std::map<int64_t, const backuppb::Mark*> backups_;  // by time
  std::map<int64_t, Chained> waiting_;                // by time
  std::deque<Chained> recent_;
  int64_t unreadable_until_ms_ = -1;
  std::vector<Window> accepted_;
};

absl::Status ReadMarksInto(AcceptedTimes& times, Repository& repository,
                           const std::vector<MarkSpan>& spans, const Progress& progress,
                           std::vector<absl::Status>* unreadable) {
  Requests<absl::StatusOr<backuppb::Marks>> reads(repository.width());
  for (const MarkSpan& span : spans) {
    reads.Add(kMarksObjectBytes, [&repository, &span]() -> absl::StatusOr<backuppb::Marks> {
      backuppb::Marks marks;
      KDB_RETURN_IF_ERROR(repository.Read(Repository::NameOf(span), &marks));
      return marks;
    });
  }
  for (size_t i = 0; i < spans.size(); ++i) {
    progress("reading recovery points (--since reads fewer)", i, spans.size());
    absl::StatusOr<backuppb::Marks> marks = reads.Next();
    if (IsObjectError(marks.status())) {
      times.AddUnreadable(spans[i]);
      if (unreadable != nullptr) unreadable->push_back(marks.status());
      continue;
    }
    KDB_RETURN_IF_ERROR(marks.status());
    times.Add(spans[i], *std::move(marks));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<Window>> RestorableTimes(Repository& repository,
                                                    const Inventory& inventory,
                                                    const std::vector<Window>& windows,
                                                    bool with_stale, const Progress& progress,
                                                    std::vector<absl::Status>* unreadable) {
  if (windows.empty()) return windows;
  std::vector<MarkSpan> spans = inventory.marks;
  std::erase_if(spans, [&](const MarkSpan& span) {
    return span.last_ms < windows.front().from_ms - 2 * kLongestMarkGap.count() ||
           (!with_stale && (span.stale || span.untimed));
  });
  std::ranges::stable_sort(spans, {}, &MarkSpan::first_ms);
  AcceptedTimes times(inventory, with_stale);
  KDB_RETURN_IF_ERROR(ReadMarksInto(times, repository, spans, progress, unreadable));

  std::vector<Window> parts;
  for (const Window& accepted : times.Finish()) {
    auto window = std::ranges::lower_bound(windows, accepted.from_ms, {}, &Window::to_ms);
    for (; window != windows.end() && window->from_ms <= accepted.to_ms; ++window) {
      const Window part{std::max(window->from_ms, accepted.from_ms),
                        std::min(window->to_ms, accepted.to_ms)};
      if (part.from_ms < part.to_ms || part.to_ms == window->to_ms || times.IsBackup(part.to_ms))
        parts.push_back(part);
    }
  }
  return parts;
}

}  // namespace kdb::backup
