// Finds a cluster's kv servers without meta, and asks them what they know.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "pkg/ctl/recover/recovery_plan.h"
#include "pkg/rescue/survivors.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/copies_client.h"
#include "proto/backup.grpc.pb.h"

namespace kdb::ctl {

// Changes nothing at the servers. Not thread-safe.
class RecoverySurvey {
 public:
  static constexpr std::chrono::milliseconds kCallTimeout{3000};

  // `cluster_id`: servers of another cluster are refused; empty: that of the first server.
  RecoverySurvey(rpc::AdminClient& admin, std::string cluster_id);

  // Reads the catalogs of these servers, and of all servers that those catalogs name.
  // FAILED_PRECONDITION: one of `seeds` is no kv server, or belongs to another cluster.
  // UNAVAILABLE: none has a catalog.
  absl::Status Start(const std::vector<std::string>& seeds);
  // UNAVAILABLE unless one of `seeds` has proven its address (pkg/member/address_check.h). A
  // recovery from copied disks would stop the original cluster.
  absl::Status CheckIsNoClone(const std::vector<std::string>& seeds);
  // Inspects all members, and asks the leader of each group that is not retired, abandoned or
  // `lost`. Groups without one are left out, and any other error is returned. It may find more
  // servers, and so a newer catalog. A repeated call also tries the silent servers again.
  absl::Status AskGroups(const std::vector<uint64_t>& lost);

  const catalog::Catalog& catalog() const { return catalog_; }
  const FactsByGroup& groups() const { return groups_; }
  const std::vector<rescue::Answer>& answers() const { return answers_; }
  // The addresses at which a member of a group has answered, by group.
  const std::map<uint64_t, std::set<std::string>>& servers() const { return servers_; }

 private:
  absl::Status Visit(const std::vector<std::string>& addresses, bool seeds);
  absl::Status CheckServer(const std::string& address, const shardpb::IdentifyReply& server);
  void ReadCatalog(const std::string& address);
  // Visits the servers of the newest catalog, until that names no new ones.
  absl::Status FollowCatalog();
  // Adds the addresses that the members' own logs have to `members`.
  absl::Status Inspect(uint64_t gid, bool lost, std::vector<std::string>* members);
  bool HasFencedMember(uint64_t gid) const;
  absl::StatusOr<GroupFacts> AskGroup(uint64_t gid);
  absl::Status Mark(const std::string& address, uint64_t gid, backuppb::GroupMark* mark,
                    std::string* leader_hint);

  rpc::AdminClient& admin_;
  rpc::CopiesClient copies_;
  rpc::CallGroup calls_;
  rpc::Connections<backuppb::Source> sources_;
  rpc::Connections<shardpb::Admin> seeds_;  // repeated calls take turns among a name's servers
  std::string cluster_id_;
  std::set<std::string> visited_;
  std::vector<std::string> silent_;  // visited, without an answer
  bool asked_ = false;
  absl::Status first_error_;
  catalog::Catalog catalog_;
  std::map<uint64_t, std::set<std::string>> servers_;
  FactsByGroup groups_;
  std::vector<rescue::Answer> answers_;
};

}  // namespace kdb::ctl
