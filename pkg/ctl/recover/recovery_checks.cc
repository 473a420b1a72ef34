#include "pkg/ctl/recover/recovery_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "pkg/base/host_port.h"
#include "pkg/base/status.h"
#include "pkg/ctl/recover/recovery_plan.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/rescues.h"

namespace kdb::ctl {
namespace {

constexpr size_t kMaxFounders = 15;

// `id`: the one that an interrupted recovery would have given it.
absl::Status CheckNewServer(const NewMetaServer& server, const std::string& cluster_id,
                            uint64_t id) {
  const shardpb::IdentifyReply& identity = server.identity;
  if (identity.program() != "kdb-meta") {
    return absl::FailedPreconditionError(fmt::format(
        "the server at {} is a {}: --meta names meta servers", server.address, identity.program()));
  }
  if (identity.cluster_id().empty()) return absl::OkStatus();
  if (identity.cluster_id() == cluster_id && identity.member_id() == id) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "the server at {} is meta member {} of cluster {}: {}start it on an empty directory",
      server.address, identity.member_id(), identity.cluster_id(),
      identity.cluster_id() == cluster_id ? "name the same servers as before, or " : ""));
}

}  // namespace

absl::Status CheckMetaIsLost(const catalog::Group& meta,
                             const std::vector<absl::StatusOr<shardpb::StatusReply>>& answers) {
  std::vector<std::string> survivors;
  size_t voters = 0, voting = 0, at = 0;
  for (const catalog::Member& member : meta.members()) {
    const absl::StatusOr<shardpb::StatusReply>& answer = answers[at++];
    // A server that refuses this caller may well be the member.
    if (absl::IsPermissionDenied(answer.status()) || absl::IsUnauthenticated(answer.status())) {
      return answer.status();
    }
    const bool runs = answer.ok() && answer->uuid() == member.uuid();
    if (runs) survivors.push_back(member.address());
    if (member.role() != catalog::Member::VOTER) continue;
    ++voters;
    if (runs && answer->role() != "quarantined") ++voting;
  }
  if (survivors.empty()) return absl::OkStatus();
  if (2 * voting > voters) {
    return absl::FailedPreconditionError(
        fmt::format("meta is not lost: {} of its {} voters answer. Replace a lost member with "
                    "kdbctl member replace; nothing was changed",
                    voting, voters));
  }
  return absl::FailedPreconditionError(fmt::format(
      "old meta servers still run at {}, without a majority. If the others cannot come back, stop "
      "these, start them on empty directories, and repeat this command; nothing was changed",
      fmt::join(survivors, ",")));
}

absl::StatusOr<std::set<uint64_t>> GroupsToAbandon(const catalog::Catalog& cached,
                                                   const std::vector<uint64_t>& listed,
                                                   std::span<const rescue::Answer> answers) {
  std::set<uint64_t> lost;
  for (const rescue::Answer& answer : answers) {
    const rescuepb::ServerState& state = answer.state;
    if (state.fenced() && state.cluster_id() == cached.cluster_id()) lost.insert(state.gid());
  }
  for (const uint64_t gid : listed) {
    if (shard::IsAbandoned(cached, gid)) continue;
    const auto group = std::ranges::find(cached.groups(), gid, &catalog::Group::gid);
    if (group == cached.groups().end()) {
      return absl::NotFoundError(
          fmt::format("--lost: the newest catalog has no group {}; nothing was changed", gid));
    }
    if (group->state() == catalog::Group::REGISTERED) {
      return absl::FailedPreconditionError(
          fmt::format("--lost: group {} has never joined; nothing was changed", gid));
    }
    if (!lost.insert(gid).second) continue;
    KDB_RETURN_IF_ERROR(
        rescue::CheckMajorityIsLost(gid, rescue::SurvivorsOf(cached.cluster_id(), gid, answers)));
  }
  return lost;
}

absl::Status CheckMetaRelease(const catalog::Catalog& cached, const std::string& address,
                              const shardpb::StatusReply& status) {
  const shard::FeatureVersions needed = shard::ReleaseAtMeta(cached.apply_level());
  if (shard::Supports(0, status.known_apply_level(), needed)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("the cluster needs release {} or later, and {} runs an older release: upgrade "
                  "that server, and repeat the command",
                  needed.release, address));
}

bool IsRecoveredOn(const catalog::Catalog& catalog, const std::vector<NewMetaServer>& servers) {
  std::set<std::string> listed, given;
  for (const catalog::Member& member : catalog.meta().members()) listed.insert(member.uuid());
  for (const NewMetaServer& server : servers) given.insert(server.identity.uuid());
  return catalog.version() > kIndexBaseStep && listed == given;
}

absl::StatusOr<catalog::BirthCertificate> SuccessorOf(const catalog::Catalog& cached,
                                                      std::vector<NewMetaServer> servers) {
  if (servers.empty() || servers.size() > kMaxFounders) {
    return absl::InvalidArgumentError(
        fmt::format("a group has 1 to {} servers, not {}", kMaxFounders, servers.size()));
  }
  std::ranges::sort(servers, {}, &NewMetaServer::address);
  uint64_t id = 1;
  for (const catalog::Member& member : cached.meta().members()) id = std::max(id, member.id());
  catalog::BirthCertificate birth;
  birth.set_cluster_id(cached.cluster_id());
  *birth.mutable_hash_seed() = cached.hash_seed();
  std::set<std::string> uuids;
  for (const NewMetaServer& server : servers) {
    if (!uuids.insert(server.identity.uuid()).second) {
      return absl::InvalidArgumentError(
          fmt::format("the server at {} is named twice", server.address));
    }
    KDB_RETURN_IF_ERROR(CheckNewServer(server, cached.cluster_id(), ++id));
    if (IsLoopback(server.address) != IsLoopback(servers[0].address)) {
      return absl::InvalidArgumentError(
          fmt::format("{} and {}: other hosts cannot reach a loopback address", servers[0].address,
                      server.address));
    }
    catalog::Member& member = *birth.add_members();
    member.set_id(id);
    member.set_uuid(server.identity.uuid());
    member.set_address(server.address);
  }
  return birth;
}

}  // namespace kdb::ctl
