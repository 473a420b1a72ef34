#include "pkg/rpc/limits_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/rpc/ask_leader.h"
#include "pkg/rpc/call_all.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/lacks_call.h"
#include "pkg/shard/database.h"
#include "pkg/shard/database_limit.h"
#include "pkg/shard/slot_table.h"

namespace kdb::rpc {
namespace {

constexpr std::chrono::milliseconds kReleaseCheckTimeout{1000};

absl::Status KnowsNoLimits(const std::string& address) {
  return absl::UnimplementedError(
      fmt::format("the shard group of {} has servers of an older release, which know no limits "
                  "for databases: upgrade all kv servers first",
                  address));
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
  std::vector<std::string> addresses;
  for (const catalog::Member& member : group->members()) {
    addresses.insert(member.id() == group->leader() ? addresses.begin() : addresses.end(),
                     member.address());
  }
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
// A server that knows the call refuses this empty request for another reason.
absl::Status LimitsClient::CheckReleases(const catalog::Catalog& catalog, Timeout timeout) {
  std::vector<std::string> addresses;
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() == catalog::Group::ABANDONED) continue;
    for (const catalog::Member& member : group.members()) addresses.push_back(member.address());
  }
  const auto replies = CallEach<limitspb::Database>(
      connections_, calls_, addresses, limitspb::GetRequest(), timeout,
      [](auto& stub, auto* context, auto* request, auto* reply, auto done) {
        stub.Get(context, request, reply, std::move(done));
      });
  for (size_t i = 0; i < replies.size(); ++i) {
    if (LacksCall(replies[i].status())) return KnowsNoLimits(addresses[i]);
  }
  return absl::OkStatus();
}

absl::StatusOr<limitspb::Database> LimitsClient::Get(const catalog::Catalog& catalog,
                                                     uint32_t database, Timeout timeout,
                                                     bool estimate) {
  KDB_RETURN_IF_ERROR(shard::CheckLimit(database));
  limitspb::GetRequest request;
  request.set_number(database);
  request.set_estimate(estimate);
  return AskOwner<limitspb::Database>(catalog, database, request, timeout,
                                      &limitspb::Limits::Stub::Get);
}

absl::StatusOr<limitspb::SetReply> LimitsClient::Set(const catalog::Catalog& catalog,
                                                     const limitspb::Change& change,
                                                     Timeout timeout) {
  KDB_RETURN_IF_ERROR(shard::CheckLimit(change.number(), change.max_bytes()));
  KDB_RETURN_IF_ERROR(CheckReleases(catalog, std::min(timeout, kReleaseCheckTimeout)));
  limitspb::SetRequest request;
  *request.mutable_change() = change;
  return AskOwner<limitspb::SetReply>(catalog, change.number(), request, timeout,
                                      &limitspb::Limits::Stub::Set);
}

}  // namespace kdb::rpc
