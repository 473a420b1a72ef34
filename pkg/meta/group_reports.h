// The newest report of each group's leader, and the decisions that rest on it: whether slots may
// move, how far a move is, and when an empty group may be retired. Only meta's leader has reports,
// and only in memory; a new leader has them all within a second or two.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/meta/proxy_reports.h"
#include "proto/meta.pb.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

// Thread-safe. It holds one report per group of the catalog.
class GroupReports {
 public:
  // An older report says nothing about the present.
  static constexpr std::chrono::seconds kFresh{5};
  // An empty group waits this long at most for proxies to close their sessions.
  static constexpr std::chrono::seconds kSessionGrace{60};
  static constexpr size_t kMaxWaitText = 256;  // bytes

  // `clock` outlives the object.
  explicit GroupReports(const Clock& clock, Clock::Duration session_grace = kSessionGrace)
      : clock_(clock), session_grace_(session_grace) {}

  // Ignores a report of an older term than the last one.
  void Record(const metapb::ReportRequest& report, const catalog::Catalog& catalog);
  // Notes which groups are empty now, and forgets those that have left.
  void Follow(const metalog::State& state);
  // A new leader starts over: it has not seen what happened under other leaders.
  void ForgetEmpty();

  // FAILED_PRECONDITION: a target has no room.
  // UNAVAILABLE: one of them has no fresh report.
  absl::Status CheckPlan(const metalog::PlanMoves& plan) const;
  // For a group without slots. FAILED_PRECONDITION while it reports sessions, and its grace lasts.
  absl::Status CheckNoSessions(uint64_t gid) const;
  // True if the group has reported no sessions since it became empty, or its grace is over.
  bool IsDrained(uint64_t gid) const;

  metapb::MoveProgress ProgressOf(const catalog::Move& move) const;
  std::vector<metapb::GroupUsage> Usage(const catalog::Catalog& catalog) const;
  void FillSlotStats(metapb::ListWeightsReply& reply) const;
  GroupCounts CrossSlotCounts(const catalog::Catalog& catalog) const;
  std::vector<rescuepb::HeardGroup> Heard() const;

 private:
  struct Report {
    SteadyTime at;
    uint64_t term = 0;
    uint64_t applied = 0;
    metapb::GroupUsage usage;
    uint64_t undeclared_scripts = 0;
    uint64_t whole_database_calls = 0;
    std::map<std::pair<uint64_t, uint64_t>, metapb::MoveProgress> moves;  // by (index, to)
    std::optional<metapb::SlotStats> slot_stats = std::nullopt;
  };

  // nullptr when the group has no fresh report.
  const Report* FreshLocked(uint64_t gid) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::Status CheckGroupLocked(uint64_t gid, bool is_target) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const Clock& clock_;
  const Clock::Duration session_grace_;

  mutable Mutex mu_;
  std::map<uint64_t, Report> reports_ ABSL_GUARDED_BY(mu_);
  std::map<uint64_t, SteadyTime> empty_since_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::meta
