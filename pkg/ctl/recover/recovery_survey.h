// Finds a cluster's kv servers without meta, and asks them what they know.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "pkg/ctl/recover/recovery_plan.h"
#include "pkg/rpc/admin_client.h"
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
  // Asks the leader of each group that is not retired. Groups without one are left out, and any
  // other error is returned. It may find more servers, and so a newer catalog. A repeated call
  // also tries the servers again that have not answered.
  absl::Status AskGroups();

  const catalog::Catalog& catalog() const { return catalog_; }
  const FactsByGroup& groups() const { return groups_; }
  // The addresses at which a member of a group has answered, by group.
  const std::map<uint64_t, std::set<std::string>>& servers() const { return servers_; }

 private:
  absl::Status Visit(const std::vector<std::string>& addresses, bool seeds);
  absl::Status CheckServer(const std::string& address, const shardpb::IdentifyReply& server);
  void ReadCatalog(const std::string& address);
  // Visits the servers of the newest catalog, until that names no new ones.
  absl::Status FollowCatalog();
  absl::StatusOr<GroupFacts> AskGroup(uint64_t gid);
  absl::Status Mark(const std::string& address, uint64_t gid, backuppb::GroupMark* mark,
                    std::string* leader_hint);

  rpc::AdminClient& admin_;
  rpc::CallGroup calls_;
  rpc::Connections<backuppb::Source> sources_;
  std::string cluster_id_;
  std::set<std::string> visited_;
  std::vector<std::string> silent_;  // visited, without an answer
  bool asked_ = false;
  absl::Status first_error_;
  catalog::Catalog catalog_;
  std::map<uint64_t, std::set<std::string>> servers_;
  FactsByGroup groups_;
};

}  // namespace kdb::ctl
