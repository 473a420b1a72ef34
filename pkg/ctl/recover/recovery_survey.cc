#include "pkg/ctl/recover/recovery_survey.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/rpc/ask_leader.h"
#include "pkg/rpc/channel.h"
#include "pkg/shard/rescues.h"

namespace kdb::ctl {
namespace {

constexpr size_t kMaxSources = 256;
constexpr int kMaxSurveyRounds = 8;

}  // namespace

RecoverySurvey::RecoverySurvey(rpc::AdminClient& admin, std::string cluster_id)
    : admin_(admin),
      copies_(admin.tls()),
      sources_("recover", kMaxSources, admin.tls()),
      seeds_("catalog", kMaxSources, admin.tls()),
      cluster_id_(std::move(cluster_id)) {}

absl::Status RecoverySurvey::Start(const std::vector<std::string>& seeds) {
  // An earlier call may have failed.
  visited_.clear();
  silent_.clear();
  first_error_ = absl::OkStatus();
  KDB_RETURN_IF_ERROR(Visit(seeds, /*seeds=*/true));
  if (catalog_.version() != 0) return FollowCatalog();
  return absl::UnavailableError(
      fmt::format("no server in --kv has a catalog: {}", std::string(first_error_.message())));
}

absl::Status RecoverySurvey::CheckIsNoClone(const std::vector<std::string>& seeds) {
  std::vector<std::string> refusals;
  for (const std::string& address : seeds) {
    const auto seed = seeds_.To(address);
    rpc::CallContext context(calls_, kCallTimeout);
    shardpb::QueryReply reply;
    const absl::Status served = rpc::FromServer(address, seed->stub->Query(&context, {}, &reply));
    if (served.ok()) return absl::OkStatus();
    refusals.emplace_back(served.message());
  }
  return absl::UnavailableError(fmt::format(
      "no server in --kv is known to run at its member's address, so their disks may be copies; "
      "nothing was changed. Name a member that has kept its address, and run this command on "
      "another machine than that member's. If all have moved, and their old machines are gone for "
      "good, add --moved ({})",
      fmt::join(refusals, "; ")));
}

absl::Status RecoverySurvey::CheckServer(const std::string& address,
                                         const shardpb::IdentifyReply& server) {
  if (server.program() != "kdb-kv") {
    return absl::FailedPreconditionError(
        fmt::format("the server at {} is a {}: --kv names kv servers", address, server.program()));
  }
  const std::string& its = server.cluster_id().empty() ? server.follows() : server.cluster_id();
  if (cluster_id_.empty()) cluster_id_ = its;
  if (its.empty() || its == cluster_id_) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("the server at {} belongs to cluster {}, not to {}", address, its, cluster_id_));
}

absl::Status RecoverySurvey::Visit(const std::vector<std::string>& addresses, bool seeds) {
  std::vector<std::string> fresh;
  for (const std::string& address : addresses) {
    if (visited_.insert(address).second) fresh.push_back(address);
  }
  const auto replies = admin_.Identify(fresh, kCallTimeout);
  for (size_t i = 0; i < fresh.size(); ++i) {
    first_error_.Update(replies[i].status());
    if (!replies[i].ok()) {
      silent_.push_back(fresh[i]);
      continue;
    }
    // Somebody else may have got the address of a member that is gone.
    if (absl::Status ours = CheckServer(fresh[i], *replies[i]); !ours.ok()) {
      if (seeds) return ours;
      continue;
    }
    if (replies[i]->member_id() != 0) servers_[replies[i]->gid()].insert(fresh[i]);
    ReadCatalog(fresh[i]);
  }
  return absl::OkStatus();
}

// A server may have no catalog, so a failure only counts if all fail.
void RecoverySurvey::ReadCatalog(const std::string& address) {
  absl::StatusOr<catalog::Catalog> cached = admin_.Query(address, kCallTimeout);
  first_error_.Update(cached.status());
  if (cached.ok() && cached->cluster_id() == cluster_id_ &&
      cached->version() > catalog_.version()) {
    catalog_ = *std::move(cached);
  }
}

absl::Status RecoverySurvey::FollowCatalog() {
  for (uint64_t followed = 0; followed != catalog_.version();) {
    followed = catalog_.version();
    std::vector<std::string> addresses;
    for (const catalog::Group& group : catalog_.groups()) {
      for (const catalog::Member& member : group.members()) addresses.push_back(member.address());
    }
    KDB_RETURN_IF_ERROR(Visit(addresses, /*seeds=*/false));
  }
  return absl::OkStatus();
}

absl::Status RecoverySurvey::AskGroups(const std::vector<uint64_t>& lost) {
  if (std::exchange(asked_, true)) {
    const std::vector<std::string> silent = std::exchange(silent_, {});
    for (const std::string& address : silent) visited_.erase(address);
    KDB_RETURN_IF_ERROR(Visit(silent, /*seeds=*/false));
  }
  // The marks must be younger than the catalog, and new members may have a newer one.
  for (int round = 0; round < kMaxSurveyRounds; ++round) {
    const std::pair known(visited_.size(), catalog_.version());
    groups_.clear();
    answers_.clear();
    std::vector<std::string> members;
    for (const auto& [gid, _] : servers_) {
      if (std::ranges::binary_search(catalog_.retired(), gid)) continue;
      const bool listed = std::ranges::count(lost, gid) > 0;
      KDB_RETURN_IF_ERROR(Inspect(gid, listed, &members));
      // Members that have come back may have elected a leader, whose answer is out of date.
      if (listed || shard::IsAbandoned(catalog_, gid) || HasFencedMember(gid)) continue;
      absl::StatusOr<GroupFacts> facts = AskGroup(gid);
      if (absl::IsUnavailable(facts.status())) continue;
      if (!facts.ok()) return WithContext(fmt::format("group {}", gid), facts.status());
      for (const auto& view : facts->members.members()) members.push_back(view.member().address());
      groups_[gid] = *std::move(facts);
    }
    KDB_RETURN_IF_ERROR(Visit(members, /*seeds=*/false));
    KDB_RETURN_IF_ERROR(FollowCatalog());
    if (known == std::pair(visited_.size(), catalog_.version())) return absl::OkStatus();
  }
  return absl::UnavailableError("the catalog keeps changing: the kv servers still reach meta");
}

absl::Status RecoverySurvey::Inspect(uint64_t gid, bool lost, std::vector<std::string>* members) {
  const std::vector<std::string> addresses(servers_.at(gid).begin(), servers_.at(gid).end());
  const auto replies = copies_.Inspect(addresses, kCallTimeout);
  for (size_t i = 0; i < addresses.size(); ++i) {
    if (replies[i].ok()) {
      answers_.push_back({addresses[i], *replies[i]});
      for (const auto& member : replies[i]->members()) members->push_back(member.address());
    } else if (lost) {
      // It has answered before, so it may be part of a majority.
      return WithContext(fmt::format("group {}", gid), replies[i].status());
    }
  }
  return absl::OkStatus();
}

bool RecoverySurvey::HasFencedMember(uint64_t gid) const {
  return std::ranges::any_of(answers_, [gid](const rescue::Answer& answer) {
    return answer.state.gid() == gid && answer.state.fenced();
  });
}

absl::StatusOr<GroupFacts> RecoverySurvey::AskGroup(uint64_t gid) {
  memberpb::ListMembersRequest request;
  request.set_cluster_id(cluster_id_);
  request.set_gid(gid);
  GroupFacts facts;
  const std::set<std::string>& servers = servers_.at(gid);
  const absl::Status status = rpc::AskLeader(
      {servers.begin(), servers.end()}, [&](const std::string& address, std::string* hint) {
        KDB_RETURN_IF_ERROR(
            admin_.ListMembers(address, request, kCallTimeout, &facts.members, hint));
        // The leader carries out the moves of its own catalog, so the plan must know them all.
        ReadCatalog(address);
        return Mark(address, gid, &facts.mark, hint);
      });
  // Members in quarantine answer UNIMPLEMENTED.
  if (absl::IsUnimplemented(status)) return absl::UnavailableError(status.message());
  KDB_RETURN_IF_ERROR(status);
  return facts;
}

absl::Status RecoverySurvey::Mark(const std::string& address, uint64_t gid,
                                  backuppb::GroupMark* mark, std::string* leader_hint) {
  backuppb::MarkRequest request;
  request.mutable_to()->set_cluster_id(cluster_id_);
  request.mutable_to()->set_gid(gid);
  backuppb::MarkReply reply;
  rpc::CallContext context(calls_, kCallTimeout);
  const grpc::Status status = sources_.To(address)->stub->Mark(&context, request, &reply);
  *leader_hint = rpc::LeaderHint(context);
  *mark = reply.mark();
  return rpc::FromServer(address, status);
}

}  // namespace kdb::ctl
