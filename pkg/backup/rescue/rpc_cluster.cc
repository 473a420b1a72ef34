#include "pkg/backup/rescue/rpc_cluster.h"

#include <chrono>

#include "pkg/base/random.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

constexpr std::chrono::seconds kRescueMetaTimeout{60};
constexpr std::chrono::seconds kInspectTimeout{2};
constexpr std::chrono::seconds kFenceTimeout{120};  // the member restarts, and applies its log

}  // namespace

RpcRescueCluster::RpcRescueCluster(const std::vector<std::string>& meta,
                                   const std::string& cluster_id, const tls::Policy& tls)
    : meta_({.seeds = meta, .cluster_id = cluster_id, .tls = tls}, Random(SystemSeed())),
      copies_(tls),
      groups_(*shard::SlotTable::Build({}), tls) {}

absl::Status RpcRescueCluster::Follow(const catalog::Catalog& catalog) {
  if (catalog.version() <= version_) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const auto table, shard::SlotTable::Build(catalog));
  groups_.SetCatalog(table);
  meta_.Learn(rpc::MetaServersOf(catalog));
  version_ = catalog.version();
  return absl::OkStatus();
}

absl::StatusOr<rescuepb::SurveyReply> RpcRescueCluster::Survey() {
  absl::StatusOr<rescuepb::SurveyReply> reply = meta_.SurveyRescue(kRescueMetaTimeout);
  if (reply.ok()) KDB_RETURN_IF_ERROR(Follow(reply->catalog()));
  return reply;
}

absl::StatusOr<rescuepb::StepReply> RpcRescueCluster::Step(const catalog::RescueStep& step) {
  KDB_ASSIGN_OR_RETURN(rescuepb::StepReply reply, meta_.StepRescue(step, kRescueMetaTimeout));
  KDB_RETURN_IF_ERROR(Follow(reply.catalog()));
  return reply;
}

absl::Status RpcRescueCluster::Join(uint64_t gid, const std::vector<std::string>& addresses) {
  return meta_.Join(gid, addresses, kRescueMetaTimeout);
}

Servers::Replies<rescuepb::ServerState> RpcRescueCluster::Inspect(
    const std::vector<std::string>& addresses) {
  return copies_.Inspect(addresses, kInspectTimeout);
}

Servers::Replies<rescuepb::ServerState> RpcRescueCluster::Fence(
    const Servers::Calls<rescuepb::FenceRequest>& calls) {
  Servers::Replies<rescuepb::ServerState> replies;
  for (const auto& [address, request] : calls) {
    replies.push_back(copies_.Fence({address}, request, kFenceTimeout)[0]);
  }
  return replies;
}

}  // namespace kdb::backup
