// What the operator asks of a cluster's own servers.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/tls/context.h"
#include "proto/limits.pb.h"
#include "proto/meta.pb.h"
#include "proto/rescue.pb.h"
#include "proto/shard.pb.h"

namespace kdb::tasks {

// The fingerprints of the certificates that a process has loaded.
struct LoadedCertificates {
  std::string own = {};
  std::set<std::string> authorities = {};
  std::string for_clients = {};
};

// Long enough for a member to hand over and to stop. A cordon ends by itself.
inline constexpr std::chrono::milliseconds kCordon{60'000};

// Of one cluster. Not thread-safe; calls block for seconds at most, and may be repeated.
class Database {
 public:
  virtual ~Database() = default;

  // Later calls use TLS with these credentials, or plain text if they are empty. Unchanged ones
  // cost nothing. After an error the old ones stay.
  virtual absl::Status UseTls(const tls::Pem& credentials) = 0;
  // Asks the admin port at this host:port.
  virtual absl::StatusOr<LoadedCertificates> CertificatesOfProxy(const std::string& address) = 0;
  // Returns the text of /metrics at this host:port.
  virtual absl::StatusOr<std::string> Metrics(const std::string& address) = 0;

  // In the order of the addresses.
  virtual std::vector<absl::StatusOr<shardpb::StatusReply>> Status(
      const std::vector<std::string>& addresses) = 0;
  // The same for what kv servers have of their groups' data.
  virtual std::vector<absl::StatusOr<rescuepb::ServerState>> Inspect(
      const std::vector<std::string>& addresses) = 0;
  // Returns the last catalog that the kv server at this address got from meta.
  virtual absl::StatusOr<catalog::Catalog> CachedCatalog(const std::string& address) = 0;
  // Makes the servers at these addresses the meta group. Returns the cluster's id.
  virtual absl::StatusOr<std::string> Bootstrap(const std::vector<std::string>& addresses) = 0;

  // These ask meta.
  virtual absl::StatusOr<catalog::Catalog> Catalog() = 0;
  virtual absl::Status Join(uint64_t gid, const std::vector<std::string>& addresses) = 0;
  virtual absl::Status Move(uint64_t gid, const std::vector<uint32_t>& slots) = 0;
  // The server at `address`, whose directory is empty, becomes a member.
  virtual absl::Status Add(uint64_t gid, const std::string& address) = 0;
  // The same, in the place of another.
  virtual absl::Status Replace(uint64_t gid, uint64_t member, const std::string& address) = 0;
  virtual absl::Status Remove(uint64_t gid, uint64_t member) = 0;
  // The member leads only while no other can.
  virtual absl::Status Cordon(uint64_t gid, uint64_t member, std::chrono::milliseconds ttl) = 0;
  virtual absl::Status TransferLeader(uint64_t gid, uint64_t member) = 0;

  // These are described in proto/meta.proto.
  virtual absl::Status SetGroups(const std::vector<uint64_t>& gids) = 0;
  virtual absl::Status Leave(uint64_t gid) = 0;
  virtual absl::StatusOr<metapb::ListMovesReply> ListMoves() = 0;
  virtual absl::StatusOr<metapb::ListCrossSlotReply> ListCrossSlot() = 0;
  virtual absl::Status ForgetCommands(const std::vector<std::string>& commands) = 0;
  virtual absl::StatusOr<metapb::UsersReply> ListUsers() = 0;
  virtual absl::Status ChangeUsers(const std::vector<catalog::UserChange>& changes) = 0;
  virtual absl::StatusOr<rescuepb::SurveyReply> SurveyRescue() = 0;
  // A dry run of SetGroups.
  virtual absl::StatusOr<metapb::Plan> PlanGroups(const std::vector<uint64_t>& gids) = 0;
  virtual absl::Status SetBalance(const metapb::SetBalanceRequest& request) = 0;
  virtual absl::Status ChangeRole(const catalog::RoleStep& step) = 0;

  // These ask the group that owns the database.
  virtual absl::StatusOr<limitspb::Database> GetLimit(const catalog::Catalog& catalog,
                                                      uint32_t database) = 0;
  virtual absl::StatusOr<limitspb::SetReply> SetLimit(const catalog::Catalog& catalog,
                                                      const limitspb::Change& change) = 0;
};

// Opens the database behind a meta seed. `cluster_id`: servers of another cluster refuse calls;
// empty: not checked.
using OpenDatabase = std::function<std::unique_ptr<Database>(const std::string& meta_seed,
                                                             const std::string& cluster_id)>;

}  // namespace kdb::tasks
