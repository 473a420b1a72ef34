#include "pkg/ctl/comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "pkg/shard/group_name.h"

namespace kdb::ctl {
namespace {

void TakeReport(const absl::StatusOr<shardpb::GetHashReportReply>& reply, uint64_t index,
                MemberHash& member) {
  const auto set = [&member](MemberHash::State state, const std::string& trouble) {
    member.state = state;
    member.trouble = trouble;
  };
  if (!reply.ok()) return set(MemberHash::State::kSilent, std::string(reply.status().message()));
  if (reply->member_id() != member.id) {
    return set(MemberHash::State::kSilent,
               fmt::format("the server there is member {}", reply->member_id()));
  }
  member.applied = reply->applied();
  if (index == 0 || reply->index() != index) {
    return index != 0 && reply->applied() >= index
               ? set(MemberHash::State::kSilent, "it restarted or installed a snapshot meanwhile")
               : set(MemberHash::State::kBehind, "it has not applied the entry yet");
  }
  if (reply->done()) member.hash = reply->hash();
  if (reply->done() || !reply->failure().empty()) {
    return set(MemberHash::State::kEnded, reply->failure());
  }
  set(MemberHash::State::kHashing, "it is still hashing");
}

// Returns nullopt if the member or the leader has no hash.
std::optional<bool> DiffersFromLeader(const Comparison& group, const MemberHash& member) {
  for (const MemberHash& leader : group.members) {
    if (leader.id == group.leader && leader.hash && member.hash) return leader.hash != member.hash;
  }
  return std::nullopt;
}

const char* ResultOf(const Comparison& group) {
  if (group.Differs()) return "different";
  return group.Complete() ? "equal" : "incomplete";
}

std::string HashText(const MemberHash& member) {
  return member.hash ? fmt::format("{:016x}", *member.hash) : "-";
}

std::string HashRemark(const Comparison& group, const MemberHash& member) {
  const bool leads = member.id == group.leader;
  if (!member.hash) return fmt::format("{}no hash: {}", leads ? "leader; " : "", member.trouble);
  if (leads) return "leader";
  const std::optional<bool> differs = DiffersFromLeader(group, member);
  if (!differs) return "follower";
  return *differs ? "DIFFERS from the leader" : "same as the leader";
}

std::string ComparisonText(const Comparison& group) {
  const std::string name = shard::GroupName(group.gid);
  if (!group.trouble.empty()) return fmt::format("{}: not compared: {}\n", name, group.trouble);
  constexpr const char* kHashRow = "  {:<4}{:<{}}{:<18}{}\n";
  size_t width = 24;
  for (const MemberHash& member : group.members) width = std::max(width, member.address.size() + 2);
  std::string text = fmt::format("{} at log entry {}: {}\n", name, group.index, ResultOf(group));
  text += fmt::format(kHashRow, "ID", "ADDRESS", width, "HASH", "STATE");
  for (const MemberHash& member : group.members) {
    text += fmt::format(kHashRow, member.id, member.address, width, HashText(member),
                        HashRemark(group, member));
  }
  return text;
}

nlohmann::json ComparisonJson(const Comparison& group) {
  nlohmann::json members = nlohmann::json::array();
  for (const MemberHash& member : group.members) {
    nlohmann::json json{
        {"id", member.id}, {"address", member.address},      {"leader", member.id == group.leader},
        {"hash", nullptr}, {"differs_from_leader", nullptr}, {"trouble", member.trouble}};
    if (member.hash) json["hash"] = HashText(member);
    if (const auto differs = DiffersFromLeader(group, member))
      json["differs_from_leader"] = *differs;
    members.push_back(json);
  }
  return {{"group", group.gid},
          {"index", group.index},
          {"result", ResultOf(group)},
          {"trouble", group.trouble},
          {"members", members}};
}

}  // namespace

Comparison Comparison::Of(const memberpb::ListMembersReply& group) {
  Comparison comparison{.gid = group.gid(), .leader = group.leader()};
  for (const memberpb::MemberView& view : group.members()) {
    comparison.members.push_back({.id = view.member().id(), .address = view.member().address()});
  }
  return comparison;
}

void Comparison::Merge(const std::vector<absl::StatusOr<shardpb::GetHashReportReply>>& replies,
                       uint64_t after) {
  // A check that somebody else begins meanwhile replaces this one.
  for (const auto& reply : replies) {
    if (!reply.ok() || reply->index() <= std::max(after, index)) continue;
    index = reply->index();
    for (MemberHash& member : members) member = {.id = member.id, .address = member.address};
  }
  for (size_t i = 0; i < members.size(); ++i) {
    if (!members[i].hash) TakeReport(replies[i], index, members[i]);
  }
}

bool Comparison::Has(MemberHash::State state) const {
  return std::any_of(members.begin(), members.end(),
                     [state](const MemberHash& member) { return member.state == state; });
}

bool Comparison::Differs() const {
  std::set<uint64_t> hashes;
  for (const MemberHash& member : members) {
    if (member.hash) hashes.insert(*member.hash);
  }
  return hashes.size() > 1;
}

bool Comparison::Complete() const {
  return !members.empty() && std::all_of(members.begin(), members.end(),
                                         [](const MemberHash& m) { return m.hash.has_value(); });
}

std::string FormatComparisons(const std::vector<Comparison>& groups, Output output) {
  if (output == Output::kJson) {
    nlohmann::json json = nlohmann::json::array();
    for (const Comparison& group : groups) json.push_back(ComparisonJson(group));
    return json.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
  }
  std::string text;
  for (const Comparison& group : groups) text += ComparisonText(group);
  return text;
}

absl::Status OutcomeOf(const std::vector<Comparison>& groups) {
  std::vector<std::string> different, incomplete;
  for (const Comparison& group : groups) {
    if (group.Differs()) different.push_back(shard::GroupName(group.gid));
    if (!group.Complete()) incomplete.push_back(shard::GroupName(group.gid));
  }
  if (!different.empty()) {
    return absl::DataLossError(fmt::format("the replicas of {} differ; this check stops no member",
                                           fmt::join(different, ", ")));
  }
  if (incomplete.empty()) return absl::OkStatus();
  return absl::UnavailableError(
      fmt::format("could not compare all replicas of {}", fmt::join(incomplete, ", ")));
}

}  // namespace kdb::ctl
