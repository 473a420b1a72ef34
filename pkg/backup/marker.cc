#include "pkg/backup/marker.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/base/status.h"

namespace kdb::backup {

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

backuppb::Mark Marker::Join(const Answers& answers) const {
  backuppb::Mark mark;
  mark.set_time_ms(clock_.WallMillis());
  for (const auto& [gid, reply] : answers) {
    const bool same = mark.groups().empty() || mark.architecture() == reply.architecture();
    mark.set_architecture(same ? reply.architecture() : "mixed");
    *mark.add_groups() = reply.mark();
  }
  return mark;
}

absl::StatusOr<backuppb::Mark> Marker::Take(const catalog::Catalog& catalog) {
  const std::map<uint64_t, std::string> known = std::exchange(leaders_, {});
  errors_.clear();
  Answers answers;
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
    KDB_RETURN_IF_ERROR(Ask(calls, answers));
  }
  return Join(answers);
}

absl::StatusOr<backuppb::Mark> Marker::TakeExact(const std::string& cluster_id,
                                                 std::chrono::milliseconds hold) {
  Servers::Calls<backuppb::MarkRequest> calls;
  for (const auto& [gid, address] : leaders_) {
    calls.push_back(CallTo<backuppb::MarkRequest>(address, cluster_id, gid));
    calls.back().request.set_hold_ms(static_cast<uint32_t>(hold.count()));
  }
  Answers answers;
  errors_.clear();
  KDB_RETURN_IF_ERROR(Ask(calls, answers));
  backuppb::Mark mark = Join(answers);
  Servers::Calls<backuppb::ReleaseRequest> releases;
  for (const auto& [gid, reply] : answers) {
    releases.push_back(CallTo<backuppb::ReleaseRequest>(leaders_[gid], cluster_id, gid));
    releases.back().request.set_hold(reply.hold());
  }
  const Servers::Replies<backuppb::ReleaseReply> released = servers_.Release(releases);
  for (size_t i = 0; i < releases.size(); ++i) {
    if (!released[i].ok()) errors_[releases[i].request.to().gid()] = released[i].status();
  }
  if (errors_.empty()) return mark;
  return Explain(absl::AbortedError("cannot hold the writes of all groups at once"));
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
