#include "pkg/backup/take/marker.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

constexpr int64_t kQuickMarkMs = 100;

}  // namespace

absl::Status Marker::Ask(const Servers::Calls<backuppb::MarkRequest>& calls, Answers& answers) {
  Servers::Replies<backuppb::MarkReply> replies = servers_.Mark(calls);
  for (size_t i = 0; i < calls.size(); ++i) {
    const uint64_t gid = calls[i].request.to().gid();
    if (replies[i].ok()) {
      answers[gid] = *std::move(replies[i]);
      leaders_[gid] = calls[i].address;
      continue;
    }
    const absl::Status& error = replies[i].status();
    if (IsFinal(error)) return error;
    // "Not the leader" says the least.
    if (!errors_.contains(gid) || !absl::IsFailedPrecondition(error)) errors_[gid] = error;
  }
  std::erase_if(errors_, [&](const auto& each) { return answers.contains(each.first); });
  return absl::OkStatus();
}

Servers::Calls<backuppb::MarkRequest> Marker::CallsToLeaders(const std::string& cluster_id) const {
  Servers::Calls<backuppb::MarkRequest> calls;
  for (const auto& [gid, address] : leaders_)
    calls.push_back(CallTo<backuppb::MarkRequest>(address, cluster_id, gid));
  return calls;
}

MarkClock::Readings Marker::ReadClocks() const {
  return {.own_ms = clock_.WallMillis(),
          .monotonic_ms = clock_.Monotonic() / std::chrono::milliseconds(1)};
}

backuppb::Mark Marker::Join(const Answers& answers, MarkClock::Readings began) {
  backuppb::Mark mark;
  if (answers.empty()) return mark;
  began.took_ms = ReadClocks().monotonic_ms - began.monotonic_ms;
  for (const auto& [gid, reply] : answers) {
    const bool same = mark.groups().empty() || mark.architecture() == reply.architecture();
    mark.set_architecture(same ? reply.architecture() : "mixed");
    *mark.add_groups() = reply.mark();
    began.leaders.push_back({reply.wall_ms(), reply.group_time_ms()});
  }
  const MarkClock::Time time = mark_clock_.Date(began);
  own_clock_ahead_ms_ = began.own_ms - time.ms;
  mark.set_time_ms(time.ms);
  mark.set_ended_ms(time.ms + began.took_ms);
  mark.set_untimed(time.untimed);
  mark.set_follows_loans(true);
  return mark;
}

absl::StatusOr<backuppb::Mark> Marker::Take(const catalog::Catalog& catalog) {
  const std::map<uint64_t, std::string> known = std::exchange(leaders_, {});
  errors_.clear();
  // Such a group is not asked: its old majority may answer, with a state that no longer counts.
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() != catalog::Group::ABANDONED) continue;
    errors_[group.gid()] =
        absl::UnavailableError("the group is abandoned, and quorum-loss recovery is in progress");
  }
  Answers answers;
  MarkClock::Readings began = ReadClocks();
  size_t asked = 0;
  // The first round asks the known leaders. The second asks all members where those have failed.
  for (const bool again : {false, true}) {
    Servers::Calls<backuppb::MarkRequest> calls;
    for (const catalog::Group& group : catalog.groups()) {
      const bool joined =
          group.state() == catalog::Group::JOINED || group.state() == catalog::Group::LEAVING;
      if (!joined || answers.contains(group.gid())) continue;
      const auto leader = known.find(group.gid());
      if (again && leader == known.end()) continue;
      for (const catalog::Member& member : group.members()) {
        if (leader != known.end() && (member.address() == leader->second) == again) continue;
        calls.push_back(
            CallTo<backuppb::MarkRequest>(member.address(), catalog.cluster_id(), group.gid()));
      }
    }
    asked += calls.size();
    KDB_RETURN_IF_ERROR(Ask(calls, answers));
  }
  // A member that hangs leaves seconds between the answers, so the leaders are asked again.
  if (asked > answers.size() && ReadClocks().monotonic_ms - began.monotonic_ms > kQuickMarkMs) {
    const auto calls = CallsToLeaders(catalog.cluster_id());
    leaders_.clear();
    answers.clear();
    began = ReadClocks();
    KDB_RETURN_IF_ERROR(Ask(calls, answers));
  }
  return Join(answers, std::move(began));
}

absl::StatusOr<backuppb::Mark> Marker::TakeExact(const std::string& cluster_id,
                                                 std::chrono::milliseconds hold) {
  Servers::Calls<backuppb::MarkRequest> calls = CallsToLeaders(cluster_id);
  for (auto& call : calls) call.request.set_hold_ms(static_cast<uint32_t>(hold.count()));
  Answers answers;
  std::map<uint64_t, absl::Status> silent = std::exchange(errors_, {});
  MarkClock::Readings began = ReadClocks();
  KDB_RETURN_IF_ERROR(Ask(calls, answers));
  backuppb::Mark mark = Join(answers, std::move(began));
  // The logs still end at the mark when the last group has answered, so that is its time.
  const int64_t took_ms = mark.ended_ms() - mark.time_ms();
  mark.set_time_ms(mark.ended_ms());
  for (backuppb::GroupMark& group : *mark.mutable_groups()) {
    if (group.asked_log_time_ms() != 0)
      group.set_asked_log_time_ms(group.asked_log_time_ms() + took_ms);
  }
  Servers::Calls<backuppb::ReleaseRequest> releases;
  for (const auto& [gid, reply] : answers) {
    releases.push_back(CallTo<backuppb::ReleaseRequest>(leaders_[gid], cluster_id, gid));
    releases.back().request.set_hold(reply.hold());
  }
  const Servers::Replies<backuppb::ReleaseReply> released = servers_.Release(releases);
  for (size_t i = 0; i < releases.size(); ++i) {
    if (!released[i].ok()) errors_[releases[i].request.to().gid()] = released[i].status();
  }
  absl::Status failure;
  if (!errors_.empty())
    failure = Explain(absl::AbortedError("cannot pause the writes of all groups at once"));
  errors_ = std::move(silent);
  if (failure.ok()) return mark;
  return failure;
}

std::string Marker::leader(uint64_t gid) const {
  const auto found = leaders_.find(gid);
  return found == leaders_.end() ? "" : found->second;
}

absl::Status Marker::Explain(const absl::Status& error) const {
  if (error.ok() || errors_.empty()) return error;
  const auto& [gid, why] = *errors_.begin();
  return {error.code(), fmt::format("{} (group {}: {})", std::string(error.message()), gid,
                                    std::string(why.message()))};
}

}  // namespace kdb::backup
