#include "pkg/rpc/limits_client.h"

#include <fmt/format.h>

#include <string>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/rpc/ask_leader.h"
#include "pkg/rpc/channel.h"
#include "pkg/shard/database.h"
#include "pkg/shard/database_limit.h"
#include "pkg/shard/slot_table.h"

namespace kdb::rpc {
namespace {

std::vector<std::string> AddressesLeaderFirst(const catalog::Group& group) {
  std::vector<std::string> addresses;
  for (const catalog::Member& member : group.members()) {
    addresses.insert(member.id() == group.leader() ? addresses.begin() : addresses.end(),
                     member.address());
  }
  return addresses;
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
  const absl::Status asked =
      AskLeader(addresses, [&](const std::string& address, std::string* hint) {
        CallContext context(calls_, timeout);
        const auto server = connections_.To(address);
        absl::Status status =
            FromServer(address, (*server->stub.*method)(&context, request, &reply));
        *hint = LeaderHint(context);
        return status;
      });
  if (asked.ok()) return reply;
  return asked;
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
  limitspb::SetRequest request;
  *request.mutable_change() = change;
  return AskOwner<limitspb::SetReply>(catalog, change.number(), request, timeout,
                                      &limitspb::Limits::Stub::Set);
}

}  // namespace kdb::rpc
