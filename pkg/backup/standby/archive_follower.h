// Finds the next recovery point of a primary whose objects have all arrived. A replicated bucket
// gets its objects in any order.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "pkg/backup/restore/point.h"
#include "pkg/base/clock.h"

namespace kdb::backup {

struct NextPoint {
  // A group's `log` leads from the last point to this one, unless the group is restored.
  Point point;
  // These groups are replayed from their backup, as in a restore. The last point lacks them, or no
  // log leads from there.
  std::set<uint64_t> restored = {};
};

// It stays at a demotion's first final point while later points may lack writes of that one.
// In normal running it reads no object twice, and lists only the newest ones. Not thread-safe.
class ArchiveFollower {
 public:
  // A step covers at most this much time and this many writes of a group, or else one point. So its
  // notes usually fit into memory; a slot whose notes do not is sent as a whole. The number of
  // writes shrinks with the memory of a copy (copy_memory.h).
  static constexpr std::chrono::seconds kLongestStep{30};
  static constexpr uint64_t kMostWritesInStep = 50'000;
  // After this long without a needed object, a newer backup takes the place of the log.
  static constexpr std::chrono::minutes kPatience{10};

  // Both outlive the follower.
  ArchiveFollower(Repository& repository, const Clock& clock)
      : repository_(repository), clock_(clock) {}

  // Errors of these three:
  //   NOT_FOUND  no such point is complete yet; the message says what is missing
  //   DATA_LOSS  the primary went back in time, or an object is damaged
  // Returns the point at that time, or with 0 the newest. All of its groups are restored.
  absl::StatusOr<NextPoint> Start(int64_t time_ms, bool allow_stale);
  absl::StatusOr<NextPoint> After(const Point& last, bool allow_stale);
  // For a point after `last` that lacks an object. Returns `why` until the patience has run out.
  absl::StatusOr<NextPoint> AroundMissing(const Point& last, bool allow_stale,
                                          const absl::Status& why);

 private:
  struct Candidate {
    backuppb::Mark mark;
    uint64_t timeline = 0;
  };
  // Listed segments, by group and timeline.
  using Logs = std::map<std::pair<uint64_t, uint64_t>, std::vector<LogSpan>>;

  absl::StatusOr<NextPoint> Find(int64_t time_ms, bool allow_stale);
  absl::StatusOr<NextPoint> OrFirstFinal(NextPoint next);
  absl::StatusOr<const backuppb::Marks*> MarksOf(const MarkSpan& span);
  absl::StatusOr<std::vector<Candidate>> CandidatesOf(const std::vector<MarkSpan>& spans,
                                                      const Point& last);
  absl::StatusOr<NextPoint> Continue(const std::vector<MarkSpan>& spans, const Point& last,
                                     bool allow_stale);
  absl::StatusOr<NextPoint> PlanFrom(const Point& last, const Candidate& next, Logs& logs);
  absl::Status AddRestoredGroups(NextPoint& next, bool allow_stale);
  absl::StatusOr<NextPoint> StartAgain(const Point& last, bool allow_stale,
                                       const absl::Status& why);
  absl::StatusOr<NextPoint> AcrossGap(const MarkSpan& span, const Point& last, bool allow_stale);

  Repository& repository_;
  const Clock& clock_;
  std::map<std::string, backuppb::Marks> marks_;  // by name: those that end after the last point
  std::optional<int64_t> list_from_ms_;           // no object that begins earlier has a newer mark
  int64_t passed_over_ms_ = 0;  // the marks up to this time fall short of a final point
  int64_t stuck_at_ms_ = 0;     // an object was last missing after the point of this time
  Clock::Duration stuck_since_{0};
};

}  // namespace kdb::backup
