#include "pkg/backup/rescue/survey.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "pkg/backup/inventory.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/rescue/member_files.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/exec/log_calendar.h"
#include "pkg/kv/entry.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/rescues.h"

namespace kdb::backup {
namespace {

// Together they outlast an election.
constexpr int kLiveMarkTries = 12;
constexpr std::chrono::milliseconds kLiveMarkPause{250};

// A member's newest entries are searched for a calendar.
constexpr uint64_t kCalendarEntries = 256;

}  // namespace

const catalog::Group* GroupOf(const catalog::Catalog& catalog, uint64_t gid) {
  const auto found = std::ranges::find(catalog.groups(), gid, &catalog::Group::gid);
  return found == catalog.groups().end() ? nullptr : &*found;
}

const catalog::Rescue* ReportOf(const catalog::Catalog& catalog, uint64_t gid) {
  for (const catalog::Rescue& report : catalog.rescues()) {
    if (shard::FindLost(report, gid) != nullptr) return &report;
  }
  return nullptr;
}

absl::Status RescueSurvey::ReadStore(const catalog::Catalog& catalog,
                                     std::span<const uint64_t> lost) {
  if (parts_.repository == nullptr) return absl::OkStatus();
  if (parts_.repository->cluster_id() != catalog.cluster_id()) {
    return absl::FailedPreconditionError(
        fmt::format("the store belongs to cluster {}, and the servers to cluster {}",
                    parts_.repository->cluster_id(), catalog.cluster_id()));
  }
  KDB_ASSIGN_OR_RETURN(const Inventory inventory, ReadInventory(*parts_.repository));
  if (inventory.backups.empty() && inventory.damaged.empty()) {
    parts_.replay.logger->warn("the store has no backup of this cluster yet");
    return absl::OkStatus();
  }
  absl::StatusOr<Point> point =
      PointFinder(*parts_.repository, inventory).Find({.allow_stale = true});
  if (!point.ok()) {
    return WithContext("cannot use the store; without --store, only the members' copies count",
                       point.status());
  }
  point_ = *std::move(point);
  for (const uint64_t gid : lost) {
    const GroupPoint* group = Stored(gid);
    if (group == nullptr || group->log.empty()) continue;
    backuppb::Segment segment;
    KDB_RETURN_IF_ERROR(
        parts_.repository->Read(Repository::NameOf(gid, group->log.back()), &segment));
    LearnCalendar(gid, segment.entries());
  }
  return absl::OkStatus();
}

void RescueSurvey::LearnCalendar(uint64_t gid, const Entries& entries) {
  for (const raftpb::Entry& entry : entries) {
    const bool stamped = kv::HasKind(entry.data(), kv::EntryKind::kStampedBatch) ||
                         kv::HasKind(entry.data(), kv::EntryKind::kTick);
    if (entry.type() != 0 || !stamped) continue;
    absl::StatusOr<kv::DecodedEntry> decoded = kv::DecodeEntry(entry.data());
    if (!decoded.ok()) continue;  // apply refuses it, too
    const absl::StatusOr<kv::BatchStamp> stamp = kv::TakeBatchStamp(&decoded->body);
    if (!stamp.ok()) continue;
    Calendars& known = calendars_[gid];
    known.most_ahead = std::max(known.most_ahead, stamp->right_from_ms);
    if (const std::pair at(entry.term(), entry.index()); at > known.newest_at) {
      known.newest = stamp->right_from_ms;
      known.newest_at = at;
    }
  }
}

// The member sends only what it has applied, and may have cut its log close to the end.
absl::Status RescueSurvey::ReadCalendar(const std::string& cluster_id,
                                        const rescue::Answer& member) {
  const uint64_t last = member.state.applied_index();
  auto call = CallTo<backuppb::ReadLogRequest>(member.address, cluster_id, member.state.gid());
  call.request.set_last(last);
  for (uint64_t count = std::min(kCalendarEntries, last); count > 0; count /= 2) {
    call.request.set_first(last - count + 1);
    const absl::StatusOr<backuppb::ReadLogReply> reply = parts_.servers.ReadLog(call);
    if (absl::IsOutOfRange(reply.status())) continue;
    if (reply.ok()) LearnCalendar(member.state.gid(), reply->entries());
    return reply.status();
  }
  return absl::UnavailableError("its log has no entry that it has applied");
}

int64_t RescueSurvey::WallTimeOf(uint64_t gid, int64_t log_time_ms) const {
  const auto known = calendars_.find(gid);
  if (known == calendars_.end()) return log_time_ms;
  return exec::LogCalendar::RightFrom(known->second.most_ahead).WallOf(log_time_ms);
}

exec::LogCalendar RescueSurvey::CalendarOf(uint64_t gid, const backuppb::Mark& live) const {
  const auto known = calendars_.find(gid);
  if (known != calendars_.end()) return exec::LogCalendar::RightFrom(known->second.newest);
  return CalendarAt(FindMark(live, gid) == nullptr && point_ ? point_->mark : live, gid);
}

// A stale mark keeps the log times at which its group last answered.
int64_t RescueSurvey::StoredTimeOf(const backuppb::GroupMark& mark) const {
  const int64_t log_time_ms = std::max(mark.asked_log_time_ms(), mark.log_time_ms());
  return rescue::SafeTime(std::min(WallTimeOf(mark.gid(), log_time_ms), point_->mark.time_ms()));
}

const GroupPoint* RescueSurvey::Stored(uint64_t gid) const {
  if (!point_) return nullptr;
  const auto found = std::ranges::find(point_->groups, gid,
                                       [](const GroupPoint& group) { return group.mark.gid(); });
  return found == point_->groups.end() ? nullptr : &*found;
}

catalog::Copy RescueSurvey::StoredCopy(uint64_t gid) const {
  catalog::Copy copy;
  const GroupPoint* group = Stored(gid);
  if (group == nullptr) return copy;
  copy.set_kind(catalog::Copy::STORE);
  copy.set_term(group->mark.term());
  copy.set_index(group->mark.index());
  copy.set_time_ms(StoredTimeOf(group->mark));
  for (const backuppb::CheckpointFile& file : group->backup.files()) {
    copy.set_bytes(copy.bytes() + file.bytes());
  }
  return copy;
}

absl::StatusOr<std::vector<rescue::Answer>> RescueSurvey::Inspect(
    const std::vector<std::string>& addresses) {
  std::vector<rescue::Answer> answers;
  if (addresses.empty()) return answers;
  auto replies = parts_.cluster.Inspect(addresses);
  for (size_t i = 0; i < addresses.size(); ++i) {
    if (absl::IsUnimplemented(replies[i].status())) {
      return absl::FailedPreconditionError(fmt::format("{} is not a kv server", addresses[i]));
    }
    if (IsFinal(replies[i].status())) return replies[i].status();
    if (replies[i].ok()) answers.push_back({addresses[i], *std::move(replies[i])});
  }
  return answers;
}

absl::StatusOr<std::vector<rescue::Answer>> RescueSurvey::Stopped() {
  if (stopped_) return *stopped_;
  std::vector<rescue::Answer> answers;
  for (const std::string& dir : directories_) {
    if (std::ranges::count(answers, dir, &rescue::Answer::address) > 0) continue;
    absl::StatusOr<rescuepb::ServerState> state = InspectDirectory(parts_.replay.fs, dir);
    if (!state.ok()) return WithContext("--from", state.status());
    for (const rescue::Answer& other : answers) {
      if (other.state.uuid() != state->uuid()) continue;
      return absl::InvalidArgumentError(
          fmt::format("{} and {} are copies of one member: name only the newer one with --from",
                      other.address, dir));
    }
    answers.push_back({dir, *std::move(state), /*stopped=*/true});
  }
  return stopped_.emplace(std::move(answers));
}

bool RescueSurvey::IsNamed(const std::string& address) const {
  return std::ranges::count(moved_members_, address) + std::ranges::count(directories_, address) >
         0;
}

absl::StatusOr<std::vector<rescue::Answer>> RescueSurvey::Members(const catalog::Catalog& catalog,
                                                                  uint64_t gid) {
  std::vector<rescue::Answer> members;
  std::set<std::string> asked(moved_members_.begin(), moved_members_.end());
  std::vector<std::string> next(asked.begin(), asked.end());
  auto learn = [&](const auto& listed) {
    for (const catalog::Member& member : listed) {
      if (asked.insert(member.address()).second) next.push_back(member.address());
    }
  };
  if (const catalog::Group* group = GroupOf(catalog, gid)) learn(group->members());
  while (!next.empty()) {
    KDB_ASSIGN_OR_RETURN(std::vector<rescue::Answer> answers, Inspect(std::exchange(next, {})));
    for (rescue::Answer& answer : answers) {
      if (answer.state.cluster_id() != catalog.cluster_id() || answer.state.gid() != gid) continue;
      learn(answer.state.members());
      answered_[answer.state.uuid()] = answer.address;
      const absl::Status read = ReadCalendar(catalog.cluster_id(), answer);
      if (IsFinal(read)) return read;
      // Without the calendar, the member's log time may be far ahead of the clocks.
      if (!read.ok()) answer.state.set_whole_until_ms(0);
      members.push_back(std::move(answer));
    }
  }
  for (rescue::Answer& member : members) {
    member.state.set_whole_until_ms(WallTimeOf(gid, member.state.whole_until_ms()));
  }
  KDB_ASSIGN_OR_RETURN(const std::vector<rescue::Answer> stopped, Stopped());
  for (const rescue::Answer& member : stopped) {
    if (member.state.cluster_id() != catalog.cluster_id() || member.state.gid() != gid) continue;
    // A directory that was copied from a server may be much older than what that server has said.
    const auto server = answered_.find(member.state.uuid());
    if (server == answered_.end()) {
      members.push_back(member);
    } else if (ignored_.insert(member.address).second) {
      parts_.replay.logger->warn(
          "{} is not used, because the same member runs at {}: to use the directory, stop that "
          "server and run the command again",
          member.address, server->second);
    }
  }
  return members;
}

absl::StatusOr<backuppb::Mark> RescueSurvey::LiveMark(const catalog::Catalog& catalog) {
  catalog::Catalog live;
  live.set_cluster_id(catalog.cluster_id());
  for (const catalog::Group& group : catalog.groups()) {
    if (shard::HasJoined(group)) *live.add_groups() = group;
  }
  for (int tries = 1;; ++tries) {
    KDB_ASSIGN_OR_RETURN(backuppb::Mark mark, marker_.Take(live));
    const auto silent = std::ranges::find_if(live.groups(), [&](const catalog::Group& group) {
      return FindMark(mark, group.gid()) == nullptr;
    });
    if (silent == live.groups().end()) return mark;
    if (tries == kLiveMarkTries) {
      return marker_.Explain(absl::UnavailableError(
          fmt::format("group {} has no leader either, and may have slots or transactions of the "
                      "lost groups: bring the group back, or name it among the lost groups",
                      silent->gid())));
    }
    KDB_RETURN_IF_ERROR(parts_.servers.Pause(kLiveMarkPause));
  }
}

void RescueSurvey::AddCandidates(const backuppb::Mark& live,
                                 std::vector<Candidate>& candidates) const {
  for (const backuppb::GroupMark& group : live.groups()) {
    candidates.push_back({catalog::RescuedSlots::HANDED_OVER, group.gid(), 0, ClaimsOf(group)});
  }
  if (!point_) return;
  for (const GroupPoint& group : point_->groups) {
    candidates.push_back({catalog::RescuedSlots::STORE, group.mark.gid(), StoredTimeOf(group.mark),
                          ClaimsOf(group.mark)});
  }
}

}  // namespace kdb::backup
