#include "pkg/backup/standby/rpc_standby_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/datadir/identity.h"
#include "pkg/rpc/admin_client.h"

namespace kdb::backup {
namespace {

constexpr std::chrono::seconds kStandbyCallTimeout{3};

}  // namespace

std::string RpcStandbyCluster::AskForId() const {
  rpc::AdminClient admin(options_.tls);
  for (const auto& reply : admin.Identify(options_.meta, kStandbyCallTimeout)) {
    if (!reply.ok() || reply->program() != "kdb-meta") continue;
    if (!reply->cluster_id().empty()) return reply->cluster_id();
  }
  return "";
}

absl::StatusOr<bool> RpcStandbyCluster::Find(const std::string& known_id) {
  const std::string id = known_id.empty() ? AskForId() : known_id;
  if (id.empty()) return false;
  cluster_.meta().Learn({}, id);
  const absl::StatusOr<catalog::Standby> found = Role();
  if (!known_id.empty()) return found.ok() ? absl::StatusOr<bool>(true) : found.status();
  // An earlier run may have ended anywhere in Bootstrap, which reports the errors that last.
  if (!found.ok() || found->primary().empty()) return false;
  const NewCluster::Groups joined = JoinedGroups();
  auto has_joined = [&joined](const auto& group) { return joined.contains(group.first); };
  return found->point_ms() != 0 || std::ranges::all_of(options_.groups, has_joined);
}

absl::Status RpcStandbyCluster::Bootstrap(const Point& point) {
  const std::string& primary = point.catalog.cluster_id();
  KDB_RETURN_IF_ERROR(cluster_.AwaitServers());
  KDB_RETURN_IF_ERROR(cluster_.CheckReleases(point));
  Random random(SystemSeed());
  KDB_RETURN_IF_ERROR(cluster_.Bootstrap(datadir::NewUuid(random), point));
  KDB_ASSIGN_OR_RETURN(const catalog::Standby standby, Role());
  const catalog::Catalog catalog = table_->catalog();
  if (standby.primary() != primary && (catalog.has_standby() || !catalog.groups().empty())) {
    return absl::FailedPreconditionError(
        fmt::format("{} belongs to cluster {}, which is not a standby of cluster {}. Use servers "
                    "on empty directories, and do not bootstrap or join them; nothing was changed",
                    options_.meta[0], id_, primary));
  }
  KDB_RETURN_IF_ERROR(cluster_.RaiseMeta(point));
  catalog::RoleStep follow;
  follow.mutable_follow()->set_primary(primary);
  KDB_RETURN_IF_ERROR(ChangeRole(follow));
  KDB_RETURN_IF_ERROR(cluster_.Join(options_.groups));
  KDB_RETURN_IF_ERROR(Role().status());
  return cluster_.AwaitFeatureVersion(point, JoinedGroups(), *target_);
}

absl::Status RpcStandbyCluster::Report(const metapb::StandbyProgress& progress) {
  return cluster_.meta().ReportStandby(progress, kStandbyCallTimeout);
}

NewCluster::Groups RpcStandbyCluster::JoinedGroups() const {
  NewCluster::Groups groups;
  for (const catalog::Group& group : table_->catalog().groups()) {
    if (group.state() != catalog::Group::JOINED) continue;
    std::vector<std::string>& servers = groups[group.gid()];
    for (const catalog::Member& member : group.members()) servers.push_back(member.address());
  }
  return groups;
}

std::vector<uint64_t> RpcStandbyCluster::gids() const {
  std::vector<uint64_t> gids;
  for (const auto& [gid, servers] : JoinedGroups()) gids.push_back(gid);
  return gids;
}

// Members may be replaced at any time, so each catalog goes to the target and the meta client.
absl::StatusOr<catalog::Standby> RpcStandbyCluster::Role() {
  KDB_ASSIGN_OR_RETURN(auto table, cluster_.Table());
  if (table_ != nullptr && table->catalog().version() == table_->catalog().version()) return role();
  table_ = std::move(table);
  id_ = table_->catalog().cluster_id();
  cluster_.meta().Learn(rpc::MetaServersOf(table_->catalog()));
  if (target_ == nullptr) {
    target_ = std::make_unique<FrameTarget>(table_, options_.tls);
  } else {
    target_->SetCatalog(table_);
  }
  return role();
}

absl::Status RpcStandbyCluster::ChangeRole(const catalog::RoleStep& step) {
  return cluster_.meta().ChangeRole(step, NewCluster::kChangeTimeout).status();
}

absl::Status RpcStandbyCluster::KeepOwnedSlots(FillPlan& plan) {
  return cluster_.KeepOwnedSlots(JoinedGroups(), *target_, plan);
}

// The users come before any slot is served, and never again once one is.
absl::Status RpcStandbyCluster::Serve(const Point& point, const shard::SlotGroups& owners) {
  KDB_ASSIGN_OR_RETURN(const auto table, cluster_.Table());
  const std::bitset<shard::kSlots> assigned = AssignedSlots(*table);
  if (assigned.none()) {
    Point fitted = point;
    FitPointToRestore(options_, point.mark.time_ms(), fitted);
    for (const std::string& warning : fitted.warnings) options_.logger->warn("{}", warning);
    KDB_RETURN_IF_ERROR(cluster_.RestoreUsers(fitted));
    KDB_RETURN_IF_ERROR(cluster_.RestorePins(fitted));
  }
  return cluster_.Assign(owners, assigned);
}

}  // namespace kdb::backup
