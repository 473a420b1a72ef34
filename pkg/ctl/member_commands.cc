#include "pkg/ctl/member_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <thread>

#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/ctl/rescue_format.h"
#include "pkg/rpc/ask_leader.h"
#include "pkg/rpc/channel.h"
#include "pkg/shard/group_name.h"

namespace kdb::ctl {
namespace {

constexpr std::chrono::milliseconds kLookEvery{200};
constexpr std::chrono::milliseconds kServerTimeout{3000};
constexpr std::chrono::milliseconds kProbeTimeout{1500};  // of a server that may be gone

std::string RoleOf(const catalog::Member& member) {
  if (member.role() == catalog::Member::VOTER) return "voter";
  return member.replaces() == 0 ? "learner" : fmt::format("learner for {}", member.replaces());
}

std::string StateOf(const memberpb::MemberView& view, uint64_t leader) {
  const std::string sick =
      view.sickness().empty() ? "" : view.sickness() + ": " + view.sickness_reason();
  if (view.member().id() == leader) return sick.empty() ? "leader" : "leader, " + sick;
  if (view.suspect()) return "lost entries it had acknowledged: replace it";
  if (!sick.empty()) return view.waits_for().empty() ? sick : sick + "; " + view.waits_for();
  if (!view.waits_for().empty()) return view.waits_for();
  return view.active() ? "healthy" : "no recent contact";
}

std::string Remarks(const memberpb::MemberView& view) {
  return fmt::format("{}{}", view.cordoned() ? ", cordoned" : "",
                     view.disk_full() ? ", disk full" : "");
}

// A fenced member only says that it knows no leader, and that never changes.
absl::Status CheckServerIsNotFenced(rpc::AdminClient& admin, const std::string& address) {
  const auto reply = admin.Status({address}, kServerTimeout).front();
  if (!reply.ok() || reply->role() != "abandoned") return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format("server {}: {}", address, reply->trouble()));
}

const memberpb::MemberView* Find(const memberpb::ListMembersReply& group, uint64_t id) {
  for (const memberpb::MemberView& view : group.members()) {
    if (view.member().id() == id) return &view;
  }
  return nullptr;
}

nlohmann::json MembersToJson(const memberpb::ListMembersReply& group) {
  nlohmann::json members = nlohmann::json::array();
  for (const memberpb::MemberView& view : group.members()) {
    const catalog::Member& member = view.member();
    members.push_back({{"id", member.id()},
                       {"address", member.address()},
                       {"uuid", member.uuid()},
                       {"role", member.role() == catalog::Member::VOTER ? "voter" : "learner"},
                       {"replaces", member.replaces()},
                       {"leader", member.id() == group.leader()},
                       {"active", view.active()},
                       {"suspect", view.suspect()},
                       {"cordoned", view.cordoned()},
                       {"disk_full", view.disk_full()},
                       {"sickness", view.sickness()},
                       {"sickness_reason", view.sickness_reason()},
                       {"match", view.match()},
                       {"waits_for", view.waits_for()}});
  }
  return {{"cluster", group.cluster_id()},
          {"group", group.gid()},
          {"term", group.term()},
          {"last_index", group.last_index()},
          {"highest_id", group.highest_id()},
          {"members", members}};
}

}  // namespace

absl::StatusOr<bool> HasCome(const memberpb::ListMembersReply& group, uint64_t id,
                             uint64_t replaced, std::string* waits_for) {
  if (const memberpb::MemberView* view = Find(group, id)) {
    *waits_for = view->waits_for();
    if (view->member().role() != catalog::Member::VOTER) return false;
    if (Find(group, replaced) == nullptr) return true;
    *waits_for = fmt::format("member {}, which it replaces, is still in the group", replaced);
    return false;
  }
  if (group.highest_id() >= id) {
    return absl::FailedPreconditionError(fmt::format("member {} of {} was removed in the meantime",
                                                     id, shard::GroupName(group.gid())));
  }
  *waits_for = "the server that answered does not know the member yet";
  return false;
}

std::string FormatMembers(const memberpb::ListMembersReply& group, Output output) {
  if (output == Output::kJson) return MembersToJson(group).dump(2) + "\n";
  constexpr const char* kRow = "  {:<4}{:<24}{:<15}{:>12}  {}\n";
  std::string text = fmt::format("{} of cluster {}, term {}\n", shard::GroupName(group.gid()),
                                 group.cluster_id(), group.term());
  text += fmt::format(kRow, "ID", "ADDRESS", "ROLE", "ENTRIES", "STATE");
  for (const memberpb::MemberView& view : group.members()) {
    const catalog::Member& member = view.member();
    text += fmt::format(kRow, member.id(), member.address(), RoleOf(member), view.match(),
                        StateOf(view, group.leader()) + Remarks(view));
  }
  return text;
}

MemberCommands::MemberCommands(const ClusterOptions& options, const MemberArgs& args)
    : options_(options),
      args_(args),
      deadline_(Clock::now() + options.timeout),
      meta_(options.ForMeta(), Random(SystemSeed())) {}

MemberCommands::Clock::duration MemberCommands::Left() const {
  return std::max(deadline_ - Clock::now(), Clock::duration::zero());
}

absl::Status MemberCommands::AskServer(
    absl::FunctionRef<absl::Status(const std::string& address, std::string* hint)> ask) {
  const Clock::time_point unreachable = Clock::now() + options_.connect;
  while (true) {
    absl::Status status = rpc::AskLeader({args_.server}, ask);
    if (!absl::IsUnavailable(status) || Left() <= kLookEvery) return status;
    if (!rpc::IsUnreachable(status))
      KDB_RETURN_IF_ERROR(CheckServerIsNotFenced(admin_, args_.server));
    if (rpc::IsUnreachable(status) && Clock::now() >= unreachable) return status;
    std::this_thread::sleep_for(kLookEvery);
  }
}

absl::StatusOr<uint64_t> MemberCommands::Change(const memberpb::ChangeMembersRequest& request) {
  const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(Left());
  memberpb::ChangeMembersReply reply;
  if (args_.server.empty()) {
    KDB_ASSIGN_OR_RETURN(reply, meta_.ChangeMembers(request, timeout));
    return reply.id();
  }
  KDB_RETURN_IF_ERROR(AskServer([&](const std::string& address, std::string* hint) {
    return admin_.ChangeMembers(address, request, kServerTimeout, &reply, hint);
  }));
  return reply.id();
}

absl::StatusOr<memberpb::ListMembersReply> MemberCommands::Ask(uint64_t gid,
                                                               Clock::duration timeout) {
  memberpb::ListMembersRequest request;
  request.set_cluster_id(options_.cluster_id);
  request.set_gid(gid);
  if (args_.server.empty()) {
    return meta_.ListMembers(request, std::chrono::ceil<std::chrono::milliseconds>(timeout));
  }
  memberpb::ListMembersReply reply;
  KDB_RETURN_IF_ERROR(AskServer([&](const std::string& address, std::string* hint) {
    return admin_.ListMembers(address, request, kServerTimeout, &reply, hint);
  }));
  return reply;
}

absl::Status MemberCommands::List(uint64_t gid) {
  KDB_ASSIGN_OR_RETURN(memberpb::ListMembersReply group, Ask(gid, Left()));
  fmt::print("{}", FormatMembers(group, options_.output));
  return absl::OkStatus();
}

absl::Status MemberCommands::ListAll() {
  if (!args_.server.empty()) {
    return absl::InvalidArgumentError("--server can list only one group: give its gid (0: meta)");
  }
  KDB_ASSIGN_OR_RETURN(metapb::QueryReply reply, meta_.Query(options_.timeout));
  std::vector<uint64_t> gids = {0};
  for (const catalog::Group& group : reply.catalog().groups()) {
    if (group.state() == catalog::Group::ABANDONED) continue;
    if (group.state() != catalog::Group::REGISTERED) gids.push_back(group.gid());
  }
  nlohmann::json known = nlohmann::json::array();
  std::vector<std::string> troubles;
  for (size_t i = 0; i < gids.size(); ++i) {
    // A group without a leader leaves the others their time.
    const auto group = Ask(gids[i], Left() / static_cast<int>(gids.size() - i));
    if (!group.ok()) {
      troubles.push_back(
          fmt::format("{}: {}", shard::GroupName(gids[i]), std::string(group.status().message())));
    } else if (options_.output == Output::kJson) {
      known.push_back(MembersToJson(*group));
    } else {
      fmt::print("{}", FormatMembers(*group, options_.output));
    }
  }
  fmt::print("{}", options_.output == Output::kJson ? known.dump(2) + "\n"
                                                    : RescueProgressText(reply.catalog()));
  if (troubles.empty()) return absl::OkStatus();
  return absl::UnavailableError(fmt::format("{}", fmt::join(troubles, "; ")));
}

memberpb::ChangeMembersRequest MemberCommands::Request(uint64_t gid) const {
  memberpb::ChangeMembersRequest request;
  request.set_cluster_id(options_.cluster_id);
  request.set_gid(gid);
  return request;
}

absl::Status MemberCommands::Add(uint64_t gid, const std::string& address) {
  memberpb::ChangeMembersRequest request = Request(gid);
  request.mutable_add()->set_address(address);
  return Come(request);
}

absl::Status MemberCommands::Replace(uint64_t gid, uint64_t id, const std::string& address) {
  memberpb::ChangeMembersRequest request = Request(gid);
  request.mutable_replace()->set_id(id);
  request.mutable_replace()->set_address(address);
  return Come(request);
}

absl::Status MemberCommands::Remove(uint64_t gid, uint64_t id) {
  memberpb::ChangeMembersRequest request = Request(gid);
  request.mutable_remove()->set_id(id);
  KDB_RETURN_IF_ERROR(Change(request).status());
  return Say(
      id, fmt::format(
              "member {} of {} is removed: stop its server; its data directory is no longer needed",
              id, shard::GroupName(gid)));
}

std::string MemberCommands::MovedMetaServer(uint64_t id) {
  const auto replies = admin_.Status(options_.meta, kProbeTimeout);
  std::string moved;
  for (size_t i = 0; i < replies.size(); ++i) {
    if (!replies[i].ok()) continue;
    if (replies[i]->unproven_address().empty() || replies[i]->member_id() != id) return "";
    moved = options_.meta[i];
  }
  return moved;
}

absl::Status MemberCommands::CheckIsNoCopy(uint64_t gid, uint64_t id, const std::string& address) {
  KDB_ASSIGN_OR_RETURN(const memberpb::ListMembersReply group, Ask(gid, Left()));
  const memberpb::MemberView* view = Find(group, id);
  if (view == nullptr || view->member().address() == address) return absl::OkStatus();
  const catalog::Member& member = view->member();
  const auto found = admin_.Identify({member.address(), address}, kProbeTimeout);
  const auto is_member = [&](const auto& one) { return one.ok() && one->uuid() == member.uuid(); };
  if (!std::ranges::all_of(found, is_member) || found[0]->run() == found[1]->run()) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(fmt::format(
      "member {} of {} still runs at {}, so the server at {} runs on a copy of its disk; nothing "
      "was changed. To move the member, use kdbctl member replace with an empty directory. To make "
      "a test cluster, restore a backup (kdb-backup restore)",
      id, shard::GroupName(gid), member.address(), address));
}

absl::Status MemberCommands::Update(uint64_t gid, uint64_t id, const std::string& address) {
  // A meta server that has moved takes only the calls about its own group.
  if (gid == 0 && args_.server.empty()) args_.server = MovedMetaServer(id);
  KDB_RETURN_IF_ERROR(CheckIsNoCopy(gid, id, address));
  memberpb::ChangeMembersRequest request = Request(gid);
  request.mutable_update()->set_id(id);
  request.mutable_update()->set_address(address);
  KDB_RETURN_IF_ERROR(Change(request).status());
  return Say(id, fmt::format("member {} of {} is now at {}", id, shard::GroupName(gid), address));
}

absl::Status MemberCommands::Come(const memberpb::ChangeMembersRequest& request) {
  KDB_ASSIGN_OR_RETURN(uint64_t id, Change(request));
  const uint64_t gid = request.gid();
  if (args_.wait) {
    KDB_RETURN_IF_ERROR(WaitFor(gid, id, request.replace().id()));
    return Say(id, fmt::format("member {} of {} is now a voter", id, shard::GroupName(gid)));
  }
  return Say(
      id,
      fmt::format(
          "member {} of {} becomes a voter once it has caught up; to check: kdbctl member list {}",
          id, shard::GroupName(gid), gid));
}

absl::Status MemberCommands::WaitFor(uint64_t gid, uint64_t id, uint64_t replaced) {
  std::string waits_for = "the group does not answer";
  while (true) {
    absl::StatusOr<memberpb::ListMembersReply> group = Ask(gid, Left());
    if (group.ok()) {
      KDB_ASSIGN_OR_RETURN(bool come, HasCome(*group, id, replaced, &waits_for));
      if (come) return absl::OkStatus();
    }
    if (Left() <= kLookEvery) break;
    std::this_thread::sleep_for(kLookEvery);
  }
  return absl::DeadlineExceededError(fmt::format(
      "member {} of {} is not ready yet: {}. The change continues; to check: kdbctl member list {}",
      id, shard::GroupName(gid), waits_for, gid));
}

absl::Status MemberCommands::Say(uint64_t id, const std::string& text) const {
  fmt::print("{}\n", options_.output == Output::kJson ? nlohmann::json{{"id", id}}.dump() : text);
  return absl::OkStatus();
}

}  // namespace kdb::ctl
