// The servers of a cluster over gRPC.
#pragma once

#include <string>
#include <vector>

#include "operator/tasks/database.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::tasks {

class RpcDatabase final : public Database {
 public:
  // `admin` outlives it, and is shared by the databases of all clusters.
  RpcDatabase(rpc::AdminClient& admin, const std::string& meta_seed, const std::string& cluster_id);

  std::vector<absl::StatusOr<shardpb::StatusReply>> Status(
      const std::vector<std::string>& addresses) override;
  absl::StatusOr<std::string> Bootstrap(const std::vector<std::string>& addresses) override;
  absl::StatusOr<catalog::Catalog> Catalog() override;
  absl::Status Join(uint64_t gid, const std::vector<std::string>& addresses) override;
  absl::Status Move(uint64_t gid, const std::vector<uint32_t>& slots) override;
  absl::Status Add(uint64_t gid, const std::string& address) override;
  absl::Status Replace(uint64_t gid, uint64_t member, const std::string& address) override;
  absl::Status Remove(uint64_t gid, uint64_t member) override;
  absl::Status Cordon(uint64_t gid, uint64_t member, std::chrono::milliseconds ttl) override;
  absl::Status TransferLeader(uint64_t gid, uint64_t member) override;
  absl::Status SetGroups(const std::vector<uint64_t>& gids) override;
  absl::Status Leave(uint64_t gid) override;
  absl::StatusOr<metapb::ListMovesReply> ListMoves() override;
  absl::StatusOr<metapb::ListCrossSlotReply> ListCrossSlot() override;

 private:
  rpc::AdminClient& admin_;
  rpc::MetaClient meta_;
};

}  // namespace kdb::tasks
