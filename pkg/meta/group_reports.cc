#include "pkg/meta/group_reports.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "pkg/base/status.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/moves/move_rules.h"
#include "pkg/meta/slot_owners.h"
#include "pkg/shard/slot.h"

namespace kdb::meta {
namespace {

// Readers use the slots as indexes.
bool HasValidSlots(const auto& rows) {
  return rows.size() <= static_cast<int>(shard::kSlots) &&
         std::all_of(rows.begin(), rows.end(),
                     [](const auto& row) { return row.slot() < shard::kSlots; });
}

metapb::GroupUsage UsageIn(const metapb::ReportRequest& report) {
  metapb::GroupUsage usage;
  usage.set_gid(report.gid());
  usage.set_keys(report.keys());
  usage.set_bytes(report.bytes());
  usage.set_disk_bytes(report.disk_bytes());
  usage.set_disk_free_bytes(report.disk_free_bytes());
  usage.set_disk_warn_percent(report.disk_warn_percent());
  usage.set_no_room(report.no_room());
  usage.set_apply_level(report.apply_level());
  usage.set_sessions(report.sessions());
  if (report.has_weight() && HasValidSlots(report.weight().heavy())) {
    *usage.mutable_weight() = report.weight();
  }
  return usage;
}

// Cuts between characters, since a protobuf string must be UTF-8.
std::string Shortened(const std::string& text, size_t bytes) {
  if (text.size() <= bytes) return text;
  while (bytes > 0 && (static_cast<uint8_t>(text[bytes]) & 0xC0) == 0x80) --bytes;
  return text.substr(0, bytes);
}

}  // namespace

void GroupReports::Record(const metapb::ReportRequest& report, const catalog::Catalog& catalog) {
  Report kept{.at = clock_.Now(),
              .term = report.term(),
              .applied = report.applied(),
              .usage = UsageIn(report),
              .undeclared_scripts = report.undeclared_scripts(),
              .whole_database_calls = report.whole_database_calls(),
              .moves = {}};
  for (const metapb::MoveReport& move : report.moves()) {
    if (FindMove(catalog, move.index(), report.gid(), move.to()) == nullptr) continue;
    metapb::MoveProgress progress = move.progress();
    progress.DiscardUnknownFields();
    progress.set_waits_for(Shortened(move.progress().waits_for(), kMaxWaitText));
    kept.moves[{move.index(), move.to()}] = progress;
  }
  MutexLock lock(mu_);
  Report& last = reports_[report.gid()];
  if (kept.term < last.term) return;
  if (report.has_slot_stats() && HasValidSlots(report.slot_stats().slots())) {
    kept.slot_stats = report.slot_stats();
  } else if (report.has_weight()) {
    kept.slot_stats = std::move(last.slot_stats);
  }
  last = std::move(kept);
}

void GroupReports::Follow(const metalog::State& state) {
  std::map<uint64_t, SteadyTime> empty;
  for (const catalog::Group& group : state.catalog().groups()) {
    if (!IsInUse(state, group.gid())) empty.emplace(group.gid(), clock_.Now());
  }
  MutexLock lock(mu_);
  for (auto& [gid, since] : empty) {
    if (const auto known = empty_since_.find(gid); known != empty_since_.end()) {
      since = known->second;
    }
  }
  empty_since_ = std::move(empty);
  std::erase_if(reports_,
                [&](const auto& kept) { return FindGroup(state, kept.first) == nullptr; });
}

void GroupReports::ForgetEmpty() {
  MutexLock lock(mu_);
  empty_since_.clear();
}

const GroupReports::Report* GroupReports::FreshLocked(uint64_t gid) const {
  const auto report = reports_.find(gid);
  const bool fresh = report != reports_.end() && clock_.Now() - report->second.at <= kFresh;
  return fresh ? &report->second : nullptr;
}

absl::Status GroupReports::CheckGroupLocked(uint64_t gid, bool is_target) const {
  const Report* report = FreshLocked(gid);
  if (report == nullptr) {
    return absl::UnavailableError(fmt::format(
        "group {} has not reported to meta lately: check that it has a leader; nothing was changed",
        gid));
  }
  if (is_target && report->usage.no_room()) {
    return absl::FailedPreconditionError(fmt::format(
        "group {} has no room for more slots: its disks are nearly full; nothing was changed",
        gid));
  }
  return absl::OkStatus();
}

absl::Status GroupReports::CheckPlan(const metalog::PlanMoves& plan) const {
  MutexLock lock(mu_);
  for (const metalog::PlanMoves::Step& step : plan.steps()) {
    if (step.from() == 0) continue;  // any release can take slots that have no owner
    KDB_RETURN_IF_ERROR(CheckGroupLocked(step.from(), /*is_target=*/false));
    KDB_RETURN_IF_ERROR(CheckGroupLocked(step.to(), /*is_target=*/true));
  }
  return absl::OkStatus();
}

absl::Status GroupReports::CheckNoSessions(uint64_t gid) const {
  MutexLock lock(mu_);
  const Report* report = FreshLocked(gid);
  if (report == nullptr || report->usage.sessions() == 0) return absl::OkStatus();
  const auto since = empty_since_.find(gid);
  const auto waited =
      since == empty_since_.end() ? Clock::Duration(0) : clock_.Now() - since->second;
  if (waited >= session_grace_) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "group {} still has {} open sessions, whose commands may be unanswered: it can leave when "
      "they are closed, or in {} s",
      gid, report->usage.sessions(),
      std::chrono::ceil<std::chrono::seconds>(session_grace_ - waited).count()));
}

bool GroupReports::IsDrained(uint64_t gid) const {
  MutexLock lock(mu_);
  const auto since = empty_since_.find(gid);
  if (since == empty_since_.end()) return false;
  if (clock_.Now() - since->second >= session_grace_) return true;
  const Report* report = FreshLocked(gid);
  return report != nullptr && report->at > since->second && report->usage.sessions() == 0;
}

metapb::MoveProgress GroupReports::ProgressOf(const catalog::Move& move) const {
  metapb::MoveProgress progress;
  MutexLock lock(mu_);
  const Report* fresh = FreshLocked(move.from());
  if (const auto last = reports_.find(move.from()); last != reports_.end()) {
    const auto reported = last->second.moves.find({move.index(), move.to()});
    if (reported != last->second.moves.end()) {
      if (fresh != nullptr) return reported->second;
      progress = reported->second;
    }
  }
  progress.set_bytes_per_second(0);
  progress.set_wait(metapb::MoveProgress::SOURCE);
  progress.set_waits_for(fmt::format("a report from the leader of group {}", move.from()));
  return progress;
}

std::vector<metapb::GroupUsage> GroupReports::Usage(const catalog::Catalog& catalog) const {
  std::vector<metapb::GroupUsage> groups;
  MutexLock lock(mu_);
  for (const catalog::Group& group : catalog.groups()) {
    const auto report = reports_.find(group.gid());
    if (report == reports_.end()) continue;
    const auto age = (clock_.Now() - report->second.at) / std::chrono::milliseconds(1);
    groups.emplace_back(report->second.usage).set_age_ms(static_cast<uint64_t>(age));
  }
  return groups;
}

void GroupReports::FillSlotStats(metapb::ListWeightsReply& reply) const {
  MutexLock lock(mu_);
  for (const auto& [gid, report] : reports_) {
    if (FreshLocked(gid) == nullptr || !report.slot_stats) continue;
    (*reply.mutable_slot_stats())[gid] = *report.slot_stats;
  }
}

std::vector<rescuepb::HeardGroup> GroupReports::Heard() const {
  std::vector<rescuepb::HeardGroup> groups;
  MutexLock lock(mu_);
  for (const auto& [gid, report] : reports_) {
    rescuepb::HeardGroup& heard = groups.emplace_back();
    heard.set_gid(gid);
    heard.set_applied(report.applied);
    heard.set_age_ms(
        static_cast<uint64_t>((clock_.Now() - report.at) / std::chrono::milliseconds(1)));
  }
  return groups;
}

GroupCounts GroupReports::CrossSlotCounts(const catalog::Catalog& catalog) const {
  GroupCounts counts;
  MutexLock lock(mu_);
  for (const catalog::Group& group : catalog.groups()) {
    const auto report = reports_.find(group.gid());
    if (report == reports_.end()) continue;
    counts.undeclared_scripts += report->second.undeclared_scripts;
    counts.whole_database_calls += report->second.whole_database_calls;
  }
  return counts;
}

}  // namespace kdb::meta
