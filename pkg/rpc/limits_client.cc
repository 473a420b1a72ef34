#include "pkg/rpc/limits_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/base/apply_levels.h"
#include "pkg/base/status.h"
#include "pkg/rpc/ask_leader.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/lacks_call.h"
#include "pkg/shard/database.h"
#include "pkg/shard/database_limit.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/slot_table.h"
#include "proto/rescue.grpc.pb.h"

namespace kdb::rpc {
namespace {

constexpr std::chrono::milliseconds kReleaseCheckTimeout{1000};

absl::Status KnowsNoLimits(const std::string& address) {
  return absl::UnimplementedError(
      fmt::format("the shard group of {} has servers of an older release, which do not support "
                  "limits for databases: upgrade all kv servers first",
                  address));
}

std::vector<std::string> AddressesLeaderFirst(const catalog::Group& group) {
  std::vector<std::string> addresses;
  for (const catalog::Member& member : group.members()) {
    addresses.insert(member.id() == group.leader() ? addresses.begin() : addresses.end(),
                     member.address());
  }
  return addresses;
}

// A group's level never falls, so one member that has reached it is proof. Level 0 proves nothing:
// new groups and members that are starting report it.
absl::Status CheckLimitLevel(
    const catalog::Group& group,
    absl::FunctionRef<absl::StatusOr<uint32_t>(const std::string& address)> level_at) {
  absl::Status older;
  std::string cause = "no member reports a feature version";
  for (const std::string& address : AddressesLeaderFirst(group)) {
    const absl::StatusOr<uint32_t> level = level_at(address);
    if (absl::IsCancelled(level.status())) return level.status();
    if (LacksCall(level.status())) {
      older.Update(KnowsNoLimits(address));
    } else if (!level.ok()) {
      cause = std::string(level.status().message());
    } else if (*level >= kLimitLevel) {
      return absl::OkStatus();
    } else if (*level > 0) {
      older.Update(absl::UnimplementedError(
          fmt::format("group {} is at feature version {}, and limits need {}: upgrade all kv "
                      "servers first, and start or remove members that are down",
                      group.gid(), *level, kLimitLevel)));
    }
  }
  if (!older.ok()) return older;
  return absl::UnavailableError(
      fmt::format("cannot tell whether group {} supports limits ({}): check that its members run",
                  group.gid(), cause));
}

}  // namespace

template <typename Reply, typename Request, typename Method>
absl::StatusOr<Reply> LimitsClient::AskOwner(const catalog::Catalog& catalog, uint32_t database,
                                             Request request, Timeout timeout, Method method) {
  KDB_ASSIGN_OR_RETURN(const auto table, shard::SlotTable::Build(catalog));
  const shard::Slot slot = shard::SlotOfDatabase(static_cast<uint8_t>(database));
  const catalog::Group* group = table->group(table->owner(slot).gid);
  if (group == nullptr) {
    return absl::UnavailableError(
        fmt::format("no shard group owns slot {}, where database {} lives", slot, database));
  }
  request.set_cluster_id(catalog.cluster_id());
  request.set_gid(group->gid());
  const std::vector<std::string> addresses = AddressesLeaderFirst(*group);
  Reply reply;
  absl::Status older;
  const absl::Status asked =
      AskLeader(addresses, [&](const std::string& address, std::string* hint) {
        CallContext context(calls_, timeout);
        const auto server = connections_.To(address);
        absl::Status status =
            FromServer(address, (*server->stub.*method)(&context, request, &reply));
        *hint = LeaderHint(context);
        if (LacksCall(status)) status = older = KnowsNoLimits(address);
        return status;
      });
  if (asked.ok()) return reply;
  return older.ok() ? asked : older;
}

// Moves and rounds take a database's record to other groups, so those must be able to read it.
absl::Status LimitsClient::CheckReleases(const catalog::Catalog& catalog, Timeout timeout) {
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() != catalog::Group::JOINED && group.state() != catalog::Group::LEAVING)
      continue;
    const auto level_at = [&](const std::string& address) -> absl::StatusOr<uint32_t> {
      CallContext context(calls_, timeout);
      rescuepb::Copies::Stub stub(connections_.To(address)->channel);
      rescuepb::ServerState state;
      KDB_RETURN_IF_ERROR(FromServer(address, stub.Inspect(&context, {}, &state)));
      const bool is_member =
          state.cluster_id() == catalog.cluster_id() && state.gid() == group.gid();
      return is_member ? state.apply_level() : 0;
    };
    KDB_RETURN_IF_ERROR(CheckLimitLevel(group, level_at));
  }
  return absl::OkStatus();
}

absl::StatusOr<limitspb::Database> LimitsClient::Get(const catalog::Catalog& catalog,
                                                     uint32_t database, Timeout timeout,
                                                     bool estimate) {
  KDB_RETURN_IF_ERROR(shard::CheckStandaloneLimit(database));
  limitspb::GetRequest request;
  request.set_number(database);
  request.set_estimate(estimate);
  return AskOwner<limitspb::Database>(catalog, database, request, timeout,
                                      &limitspb::Limits::Stub::Get);
}

absl::StatusOr<limitspb::SetReply> LimitsClient::Set(const catalog::Catalog& catalog,
                                                     const limitspb::Change& change,
                                                     Timeout timeout) {
  KDB_RETURN_IF_ERROR(shard::CheckStandaloneLimit(change.number(), change.max_bytes()));
  // An older server would ignore the field, and evict keys without an expiry too.
  if (change.eviction() != limitspb::EXPIRING_FIRST &&
      shard::ReleaseAtMeta(catalog.apply_level()).groups < kEvictionLevel) {
    return absl::UnimplementedError(
        fmt::format("this eviction policy needs feature version {}: finalize the upgrade first",
                    kEvictionLevel));
  }
  // Only a first limit needs the other groups. They must not keep a user from ending eviction.
  if (change.max_bytes() != 0) {
    KDB_ASSIGN_OR_RETURN(const limitspb::Database now, Get(catalog, change.number(), timeout));
    if (now.max_bytes() == 0) {
      KDB_RETURN_IF_ERROR(CheckReleases(catalog, std::min(timeout, kReleaseCheckTimeout)));
    }
  }
  limitspb::SetRequest request;
  *request.mutable_change() = change;
  return AskOwner<limitspb::SetReply>(catalog, change.number(), request, timeout,
                                      &limitspb::Limits::Stub::Set);
}

}  // namespace kdb::rpc
