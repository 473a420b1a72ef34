// The servers of a cluster over gRPC.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "operator/tasks/database.h"
#include "pkg/base/clock.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/copies_client.h"
#include "pkg/rpc/limits_client.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::tasks {

// Reads the fingerprints from a process's metrics.
LoadedCertificates ParseLoadedCertificates(std::string_view metrics);

class RpcDatabase final : public Database {
 public:
  // `clock` outlives it.
  RpcDatabase(const Clock& clock, std::string meta_seed, std::string cluster_id);

  absl::Status UseTls(const tls::Pem& credentials) override;
  absl::StatusOr<LoadedCertificates> CertificatesOfProxy(const std::string& address) override;
  absl::StatusOr<std::string> Metrics(const std::string& address) override;
  std::vector<absl::StatusOr<shardpb::StatusReply>> Status(
      const std::vector<std::string>& addresses) override;
  std::vector<absl::StatusOr<rescuepb::ServerState>> Inspect(
      const std::vector<std::string>& addresses) override;
  absl::StatusOr<catalog::Catalog> CachedCatalog(const std::string& address) override;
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
  absl::Status ForgetCommands(const std::vector<std::string>& commands) override;
  absl::StatusOr<metapb::UsersReply> ListUsers() override;
  absl::Status ChangeUsers(const std::vector<catalog::UserChange>& changes) override;
  absl::StatusOr<rescuepb::SurveyReply> SurveyRescue() override;
  absl::StatusOr<metapb::Plan> PlanGroups(const std::vector<uint64_t>& gids) override;
  absl::Status SetBalance(const metapb::SetBalanceRequest& request) override;
  absl::Status ChangeRole(const catalog::RoleStep& step) override;
  absl::StatusOr<limitspb::Database> GetLimit(const catalog::Catalog& catalog,
                                              uint32_t database) override;
  absl::StatusOr<limitspb::SetReply> SetLimit(const catalog::Catalog& catalog,
                                              const limitspb::Change& change) override;

 private:
  void Connect(const tls::Policy& policy);

  const Clock& clock_;
  const std::string meta_seed_;
  const std::string cluster_id_;
  tls::Pem credentials_;
  std::unique_ptr<rpc::AdminClient> admin_;
  std::unique_ptr<rpc::CopiesClient> copies_;
  std::unique_ptr<rpc::LimitsClient> limits_;
  std::unique_ptr<rpc::MetaClient> meta_;
};

}  // namespace kdb::tasks
