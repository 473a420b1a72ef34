#include "pkg/backup/restore/new_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "pkg/backup/servers.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/rpc/edit_users.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::backup {
namespace {

constexpr std::chrono::minutes kServersPatience{5};
constexpr std::chrono::seconds kAskTimeout{3};
constexpr std::chrono::seconds kRaisePatience{10};
constexpr int kLeaderTries = 10;

// Returns the oldest release that reads the point's records, but at least the floor.
shard::FeatureVersions NeededRelease(const Point& point) {
  uint32_t level = 0;
  for (const GroupPoint& group : point.groups) level = std::max(level, group.mark.apply_level());
  return shard::ReleaseAtGroups(level);
}

}  // namespace

std::vector<std::string> NewCluster::AllServers() const {
  std::vector<std::string> all = options_.meta;
  for (const auto& [gid, servers] : options_.groups)
    all.insert(all.end(), servers.begin(), servers.end());
  return all;
}

absl::Status NewCluster::CheckReleases(const Point& point) {
  const shard::FeatureVersions needed = NeededRelease(point);
  const std::vector<std::string> all = AllServers();
  const auto replies = admin_.Status(all, kChangeTimeout);
  // A new cluster begins at the versions that all its meta servers support.
  shard::FeatureVersions of_cluster = shard::kFinalized;
  for (size_t i = 0; i < all.size(); ++i) {
    KDB_RETURN_IF_ERROR(replies[i].status());
    const uint64_t gid = i < options_.meta.size() ? 0 : 1;
    KDB_RETURN_IF_ERROR(shard::CheckRelease(all[i], gid, replies[i]->known_apply_level()));
    const shard::FeatureVersions runs = shard::ReleaseAt(gid, replies[i]->known_apply_level());
    if (runs.meta < needed.meta) {
      return absl::FailedPreconditionError(fmt::format(
          "this backup needs servers of release {} or later, and {} runs {}. Upgrade the "
          "servers, or restore a time before the finalization; nothing was changed",
          needed.release, all[i], replies[i]->version()));
    }
    if (runs.meta >= of_cluster.meta) continue;
    if (gid == 0) {
      of_cluster = runs;
    } else if (id_.empty()) {
      return absl::FailedPreconditionError(fmt::format(
          "the meta servers would begin a cluster of release {}, and {} runs {}. Start all "
          "servers with one release; nothing was changed",
          of_cluster.release, all[i], replies[i]->version()));
    }
  }
  return absl::OkStatus();
}

absl::Status NewCluster::AwaitServers() {
  const std::vector<std::string> all = AllServers();
  const Clock::Duration deadline = clock_.Monotonic() + kServersPatience;
  for (int tries = 0;; ++tries) {
    const auto replies = admin_.Identify(all, kAskTimeout);
    const auto silent =
        std::ranges::find_if(replies, [](const auto& reply) { return !reply.ok(); });
    if (silent == replies.end()) return CheckServers(all, replies);
    if (IsFinal(silent->status()) || clock_.Monotonic() > deadline) return silent->status();
    if (tries % 20 == 2)
      options_.logger->info("waiting for a server: {}", std::string(silent->status().message()));
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
}

absl::Status NewCluster::CheckServers(
    const std::vector<std::string>& all,
    const rpc::AdminCalls::Replies<shardpb::IdentifyReply>& replies) {
  for (size_t i = 0; i < all.size(); ++i) {
    const bool is_meta = i < options_.meta.size();
    const std::string& cluster = replies[i]->cluster_id();
    if (replies[i]->program() != (is_meta ? "kdb-meta" : "kdb-kv")) {
      return absl::InvalidArgumentError(
          fmt::format("{} is not a {} server", all[i], is_meta ? "meta" : "kv"));
    }
    if (is_meta && id_.empty()) id_ = cluster;
    if (!cluster.empty() && cluster != id_) return NotEmpty(all[i], cluster);
  }
  return absl::OkStatus();
}

absl::Status NewCluster::NotEmpty(const std::string& server, const std::string& cluster) {
  return absl::FailedPreconditionError(
      fmt::format("{} belongs to cluster {}, which this restore did not bootstrap. Use servers "
                  "on empty directories, and do not bootstrap or join them. To resume an earlier "
                  "restore, give the same time or backup; nothing was changed",
                  server, cluster));
}

// The call is repeated, because a crash may have left some meta servers without its result.
absl::Status NewCluster::Bootstrap(const std::string& new_id, const Point& point) {
  metapb::BootstrapRequest request;
  request.mutable_addresses()->Assign(options_.meta.begin(), options_.meta.end());
  request.set_new_cluster_id(new_id);
  *request.mutable_hash_seed() = point.catalog.hash_seed();
  KDB_ASSIGN_OR_RETURN(id_, meta_.Bootstrap(request, kChangeTimeout));
  meta_.Learn({}, id_);
  KDB_ASSIGN_OR_RETURN(const auto table, Table());
  const bool same_seed = std::ranges::equal(table->catalog().hash_seed(), request.hash_seed());
  return same_seed ? absl::OkStatus() : NotEmpty(options_.meta[0], id_);
}

// Only the leader answers ListMoves.
absl::StatusOr<std::shared_ptr<const shard::SlotTable>> NewCluster::Table() {
  KDB_ASSIGN_OR_RETURN(const metapb::ListMovesReply reply, meta_.ListMoves(kChangeTimeout));
  return shard::SlotTable::Build(reply.catalog());
}

// The groups of an earlier run all stay, because they may own slots that meta does not know of.
// Once they do, the shares must not change, so further groups get none.
absl::StatusOr<NewCluster::Groups> NewCluster::ChooseGroups(Groups& further) {
  KDB_ASSIGN_OR_RETURN(const auto table, Table());
  Groups groups;
  bool began = false;
  for (const catalog::Group& group : table->catalog().groups()) {
    if (group.state() == catalog::Group::REGISTERED) continue;
    std::vector<std::string>& servers = groups[group.gid()];
    for (const catalog::Member& member : group.members()) servers.push_back(member.address());
    bool answers = false;
    for (const auto& status : admin_.Status(servers, kAskTimeout)) {
      answers |= status.ok();
      began |= status.ok() && !status->slots().empty();
    }
    if (const auto named = options_.groups.find(group.gid()); named != options_.groups.end()) {
      servers = named->second;
    } else if (answers) {
      options_.logger->warn("group {} joined in an earlier run, so it is filled too", group.gid());
    } else {
      return absl::FailedPreconditionError(fmt::format(
          "group {} joined in an earlier run, and does not answer. Start its servers ({}), or "
          "empty the directories of all servers and start over",
          group.gid(), fmt::join(servers, ", ")));
    }
  }
  for (const auto& [gid, servers] : options_.groups) {
    if (groups.contains(gid)) continue;
    (began ? further : groups)[gid] = servers;
    if (began) options_.logger->warn("group {} gets no slots; run kdbctl rebalance later", gid);
  }
  return groups;
}

absl::Status NewCluster::Join(const Groups& groups) {
  for (const auto& [gid, servers] : groups)
    KDB_RETURN_IF_ERROR(meta_.Join(gid, servers, kChangeTimeout));
  return absl::OkStatus();
}

// Meta is behind only if one of its servers restarted in the cluster's first moment.
absl::Status NewCluster::RaiseMeta(const Point& point) {
  const shard::FeatureVersions needed = NeededRelease(point);
  KDB_ASSIGN_OR_RETURN(const auto table, Table());
  if (shard::Supports(0, table->catalog().apply_level(), needed)) return absl::OkStatus();
  return meta_.FinalizeUpgrade(kChangeTimeout, needed);
}

// The records of a finalized cluster need finalized groups, which learn that from their catalog.
absl::Status NewCluster::AwaitFeatureVersion(const Point& point, const Groups& groups,
                                             ImportTarget& target) {
  KDB_RETURN_IF_ERROR(RaiseMeta(point));
  const wire::Import question{.move = kRestoreMove, .level = NeededRelease(point).groups};
  const Clock::Duration deadline = clock_.Monotonic() + kRaisePatience;
  for (const auto& [gid, _] : groups) {
    // The fill reports a group that stays behind, and any other error.
    while (clock_.Monotonic() < deadline) {
      absl::Status asked = target.Send(gid, question);
      asked.Update(target.Drain());
      if (!absl::IsUnimplemented(asked)) break;
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
  }
  return absl::OkStatus();
}

absl::Status NewCluster::RestoreUsers(const Point& point) {
  if (point.catalog.users().empty()) return absl::OkStatus();
  auto edit = [&point](const metapb::UsersReply& now) {
    rpc::UserChanges changes;
    for (const catalog::User& user : point.catalog.users()) {
      changes.push_back(rpc::Replacement(now, user.name(), user.rules()));
    }
    return changes;
  };
  return rpc::EditUsers(meta_, edit, kChangeTimeout).status();
}

absl::Status NewCluster::RestorePins(const Point& point) {
  metapb::SetBalanceRequest request;
  *request.mutable_pin() = point.catalog.balance().pinned();
  return request.pin().empty() ? absl::OkStatus() : meta_.SetBalance(request, kChangeTimeout);
}

absl::Status NewCluster::KeepOwnedSlots(const Groups& groups, ImportTarget& target,
                                        FillPlan& plan) {
  for (const auto& [gid, servers] : groups) {
    KDB_ASSIGN_OR_RETURN(const shardpb::StatusReply leader,
                         SettledLeader(target, gid, servers, plan.attempt));
    for (const uint32_t slot : leader.slots()) {
      plan.owners.at(slot) = gid;
      plan.done.set(slot);
    }
  }
  return absl::OkStatus();
}

// Returns the status of a leader that has applied all that an earlier run logged. That holds if
// it led in the same term before and after an empty op.
absl::StatusOr<shardpb::StatusReply> NewCluster::SettledLeader(
    ImportTarget& target, uint64_t gid, const std::vector<std::string>& servers, uint64_t attempt) {
  uint64_t term = 0;
  for (int tries = 0; tries < kLeaderTries; ++tries) {
    shardpb::StatusReply leader;
    uint64_t newest = 0;
    for (const auto& status : admin_.Status(servers, kAskTimeout)) {
      if (!status.ok()) continue;
      newest = std::max(newest, status->term());
      if (status->role() == "leader" && status->term() > leader.term()) leader = *status;
    }
    if (leader.term() != 0 && leader.term() == newest && leader.term() == term) return leader;
    term = leader.term();
    absl::Status ready = target.Send(gid, {.move = 1, .attempt = attempt});
    ready.Update(target.Drain());
    if (!ready.ok()) {
      return WithContext(
          fmt::format("group {} refuses the data (restore needs the role admin)", gid), ready);
    }
  }
  return absl::UnavailableError(fmt::format("the leader of group {} keeps changing", gid));
}

absl::Status NewCluster::Assign(const shard::SlotGroups& owners,
                                const std::bitset<shard::kSlots>& skipped) {
  std::map<uint64_t, std::vector<uint32_t>> shares;
  for (uint32_t slot = 0; slot < shard::kSlots; ++slot) {
    if (!skipped[slot]) shares[owners[slot]].push_back(slot);
  }
  for (const auto& [gid, slots] : shares)
    KDB_RETURN_IF_ERROR(meta_.Move(gid, slots, kChangeTimeout));
  return absl::OkStatus();
}

std::bitset<shard::kSlots> AssignedSlots(const shard::SlotTable& table) {
  std::bitset<shard::kSlots> assigned;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    assigned[slot] = table.owner(slot).gid != 0;
  }
  return assigned;
}

}  // namespace kdb::backup
