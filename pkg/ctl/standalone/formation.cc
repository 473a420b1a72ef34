#include "pkg/ctl/standalone/formation.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <numeric>
#include <utility>
#include <vector>

#include "pkg/base/log_trouble.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/ctl/demo/probe.h"
#include "pkg/shard/database_limit.h"
#include "pkg/shard/slot.h"

namespace kdb::ctl {
namespace {

constexpr uint64_t kOnlyGroup = 1;
// Short, because a signal is noticed only between calls. All calls may be repeated.
constexpr std::chrono::milliseconds kFormationCall{2000};
constexpr std::chrono::milliseconds kRefreshCall{300};  // a dead meta server must not delay a stop
constexpr std::chrono::seconds kSetLimitCall{30};       // it estimates the size

bool HasMemberAt(const catalog::Group& group, const std::string& address) {
  return std::any_of(group.members().begin(), group.members().end(),
                     [&](const catalog::Member& member) { return member.address() == address; });
}

}  // namespace

Formation::Formation(const InternalPorts& ports, Retry retry)
    : ports_(ports),
      retry_(std::move(retry)),
      meta_({.seeds = {ports.meta()}, .max_backoff = std::chrono::milliseconds(40)},
            Random(SystemSeed())) {}

// gRPC would pause after a refused connection, so this asks by HTTP.
absl::Status Formation::AwaitStarted() {
  KDB_RETURN_IF_ERROR(retry_([&] { return ProbeHttp(ports_.meta_admin(), "/startupz"); }));
  return retry_([&] { return ProbeHttp(ports_.kv_admin(), "/startupz"); });
}

absl::Status Formation::Found() {
  KDB_RETURN_IF_ERROR(AwaitStarted());
  KDB_RETURN_IF_ERROR(retry_([&]() -> absl::Status {
    KDB_ASSIGN_OR_RETURN(cluster_id_, meta_.Bootstrap({ports_.meta()}, kFormationCall));
    return absl::OkStatus();
  }));
  KDB_RETURN_IF_ERROR(retry_([&] { return ProbeHttp(ports_.meta_admin(), "/readyz"); }));
  KDB_RETURN_IF_ERROR(
      retry_([&] { return meta_.Join(kOnlyGroup, {ports_.kv()}, kFormationCall); }));
  std::vector<uint32_t> slots(shard::kSlots);
  std::iota(slots.begin(), slots.end(), 0);
  return retry_([&] { return meta_.Move(kOnlyGroup, slots, kFormationCall); });
}

absl::Status Formation::Resume() {
  KDB_RETURN_IF_ERROR(AwaitStarted());
  KDB_RETURN_IF_ERROR(retry_([&] { return CheckMember(0, ports_.meta()); }));
  KDB_RETURN_IF_ERROR(retry_([&] { return CheckMember(kOnlyGroup, ports_.kv()); }));
  return retry_([&] { return CheckCatalog(); });
}

// It does not ask for readiness: a server with a full disk is not ready, but must take deletions.
absl::Status Formation::CheckMember(uint64_t gid, const std::string& address) {
  KDB_ASSIGN_OR_RETURN(const shardpb::StatusReply status,
                       std::move(admin_.Status({address}, kFormationCall).front()));
  if (status.role() == "quarantined" && NamesTrouble(status.trouble(), kLostLogEnd)) {
    return absl::DataLossError(fmt::format(
        "the disk has lost acknowledged writes of {} (see above). Check the disk and copy the "
        "directory. Then start once with --accept-data-loss to go on without those writes, or "
        "start on an empty directory and import an export of a backup",
        gid == 0 ? "kdb-meta" : "kdb-kv"));
  }
  if (status.role() == "quarantined") {
    return absl::DataLossError(fmt::format(
        "the data is damaged; start on an empty directory and import an export of a backup ({})",
        status.trouble()));
  }
  if (status.leader() == 0) return absl::UnavailableError(address + " has no leader yet");
  if (gid == 0) cluster_id_ = status.cluster_id();
  if (status.cluster_id() != cluster_id_) {
    return absl::DataLossError(
        "the folders kv and meta are from different standalones: put the matching ones together");
  }
  memberpb::ListMembersRequest list;
  list.set_gid(gid);
  memberpb::ListMembersReply group;
  std::string hint;
  KDB_RETURN_IF_ERROR(admin_.ListMembers(address, list, kFormationCall, &group, &hint));
  for (const memberpb::MemberView& view : group.members()) {
    if (view.member().id() != status.member_id() || view.member().address() == address) continue;
    memberpb::ChangeMembersRequest change;
    change.set_gid(gid);
    change.mutable_update()->set_id(status.member_id());
    change.mutable_update()->set_address(address);
    memberpb::ChangeMembersReply reply;
    return admin_.ChangeMembers(address, change, kFormationCall, &reply, &hint);
  }
  return absl::OkStatus();
}

absl::Status Formation::CheckCatalog() {
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, meta_.Query(kFormationCall));
  meta_level_ = reply.catalog().apply_level();
  const auto& groups = reply.catalog().groups();
  const bool current = HasMemberAt(reply.catalog().meta(), ports_.meta()) &&
                       std::any_of(groups.begin(), groups.end(), [&](const catalog::Group& group) {
                         return HasMemberAt(group, ports_.kv());
                       });
  return current ? absl::OkStatus()
                 : absl::UnavailableError("the catalog does not have the servers' new ports yet");
}

void Formation::RefreshMetaLevel() {
  const absl::StatusOr<metapb::QueryReply> reply = meta_.Query(kRefreshCall);
  if (reply.ok()) meta_level_ = reply->catalog().apply_level();
}

absl::StatusOr<metapb::UsersReply> Formation::Users() {
  absl::StatusOr<metapb::UsersReply> users;
  KDB_RETURN_IF_ERROR(retry_([&] {
    users = meta_.ListUsers(kFormationCall);
    return users.status();
  }));
  return users;
}

// A server with a full disk may never take the change, and must still start for deletions.
absl::StatusOr<limitspb::SetReply> Formation::SetLimit(const limitspb::Change& change) {
  const auto deadline = std::chrono::steady_clock::now() + kSetLimitCall;
  absl::StatusOr<limitspb::SetReply> reply;
  KDB_RETURN_IF_ERROR(retry_([&]() -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const metapb::QueryReply meta, meta_.Query(kFormationCall));
    reply = limits_.Set(meta.catalog(), change, kSetLimitCall);
    const bool gives_up =
        absl::IsResourceExhausted(reply.status()) || std::chrono::steady_clock::now() >= deadline;
    return gives_up ? absl::OkStatus() : reply.status();
  }));
  return reply;
}

absl::StatusOr<std::vector<limitspb::Database>> Formation::Limits() {
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply meta, meta_.Query(kFormationCall));
  std::vector<limitspb::Database> limited;
  for (uint32_t number = 0; number <= shard::kLastDatabase; ++number) {
    KDB_ASSIGN_OR_RETURN(const auto database, limits_.Get(meta.catalog(), number, kFormationCall));
    if (database.max_bytes() != 0) limited.push_back(database);
  }
  return limited;
}

absl::StatusOr<std::vector<limitspb::Database>> Formation::AwaitLimits() {
  const auto deadline = std::chrono::steady_clock::now() + kSetLimitCall;
  absl::StatusOr<std::vector<limitspb::Database>> limited;
  KDB_RETURN_IF_ERROR(retry_([&] {
    limited = Limits();
    return std::chrono::steady_clock::now() < deadline ? limited.status() : absl::OkStatus();
  }));
  return limited;
}

absl::StatusOr<limitspb::Database> Formation::Describe(uint32_t database) {
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply meta, meta_.Query(kFormationCall));
  return limits_.Get(meta.catalog(), database, kSetLimitCall, /*estimate=*/true);
}

absl::Status CheckNoUnwantedCache(LimitSource source, const limitspb::Change& change,
                                  const absl::Status& failure,
                                  const absl::StatusOr<std::vector<limitspb::Database>>& stored) {
  if (change.evicts() && change.eviction() == limitspb::ANY) return absl::OkStatus();
  const auto evicts = [&](const limitspb::Database& database) {
    return database.number() == change.number() &&
           shard::EvictionRank(database) > shard::EvictionRank(change);
  };
  if (stored.ok() ? std::ranges::none_of(*stored, evicts) : change.evicts())
    return absl::OkStatus();
  const bool is_own = source == LimitSource::kDatabaseLimit;
  return absl::FailedPreconditionError(fmt::format(
      "{}: database {} {} a cache, because the change failed ({}). Remove the cause, or start {} "
      "to keep the stored limit",
      is_own ? "--database-limit" : "--maxmemory and --maxmemory-policy", change.number(),
      stored.ok() ? "is still" : "may still be", std::string(failure.message()),
      is_own ? "without this option" : "with their previous values"));
}

}  // namespace kdb::ctl
