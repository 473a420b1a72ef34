#include "operator/tasks/rpc_database.h"

#include "pkg/base/random.h"
#include "pkg/base/status.h"

namespace kdb::tasks {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kStatusTimeout{2000};
constexpr milliseconds kQueryTimeout{3000};
constexpr milliseconds kChangeTimeout{10'000};

}  // namespace

RpcDatabase::RpcDatabase(rpc::AdminClient& admin, const std::string& meta_seed,
                         const std::string& cluster_id)
    : admin_(admin),
      meta_({.seeds = {meta_seed}, .cluster_id = cluster_id}, Random(SystemSeed())) {}

std::vector<absl::StatusOr<shardpb::StatusReply>> RpcDatabase::Status(
    const std::vector<std::string>& addresses) {
  return admin_.Status(addresses, kStatusTimeout);
}

absl::StatusOr<std::string> RpcDatabase::Bootstrap(const std::vector<std::string>& addresses) {
  return meta_.Bootstrap(addresses, kChangeTimeout);
}

absl::StatusOr<catalog::Catalog> RpcDatabase::Catalog() {
  KDB_ASSIGN_OR_RETURN(metapb::QueryReply reply, meta_.Query(kQueryTimeout));
  return std::move(*reply.mutable_catalog());
}

absl::Status RpcDatabase::Join(uint64_t gid, const std::vector<std::string>& addresses) {
  return meta_.Join(gid, addresses, kChangeTimeout);
}

absl::Status RpcDatabase::Move(uint64_t gid, const std::vector<uint32_t>& slots) {
  return meta_.Move(gid, slots, kChangeTimeout);
}

absl::Status RpcDatabase::Add(uint64_t gid, const std::string& address) {
  memberpb::ChangeMembersRequest request;
  request.set_gid(gid);
  request.mutable_add()->set_address(address);
  return meta_.ChangeMembers(request, kChangeTimeout).status();
}

absl::Status RpcDatabase::Replace(uint64_t gid, uint64_t member, const std::string& address) {
  memberpb::ChangeMembersRequest request;
  request.set_gid(gid);
  request.mutable_replace()->set_id(member);
  request.mutable_replace()->set_address(address);
  return meta_.ChangeMembers(request, kChangeTimeout).status();
}

absl::Status RpcDatabase::Remove(uint64_t gid, uint64_t member) {
  memberpb::ChangeMembersRequest request;
  request.set_gid(gid);
  request.mutable_remove()->set_id(member);
  return meta_.ChangeMembers(request, kChangeTimeout).status();
}

absl::Status RpcDatabase::Cordon(uint64_t gid, uint64_t member, milliseconds ttl) {
  metapb::CordonRequest request;
  request.set_gid(gid);
  request.set_member(member);
  request.set_ttl_ms(ttl.count());
  return meta_.Cordon(request, kChangeTimeout);
}

absl::Status RpcDatabase::TransferLeader(uint64_t gid, uint64_t member) {
  return meta_.TransferLeader(gid, member, kChangeTimeout);
}

absl::Status RpcDatabase::SetGroups(const std::vector<uint64_t>& gids) {
  return meta_.SetGroups(gids, kChangeTimeout);
}

absl::Status RpcDatabase::Leave(uint64_t gid) { return meta_.Leave(gid, kChangeTimeout); }

absl::StatusOr<metapb::ListMovesReply> RpcDatabase::ListMoves() {
  return meta_.ListMoves(kQueryTimeout);
}

absl::StatusOr<metapb::ListCrossSlotReply> RpcDatabase::ListCrossSlot() {
  return meta_.ListCrossSlot(kQueryTimeout);
}

}  // namespace kdb::tasks
