// The cluster that a restore or a standby bootstraps on empty servers, and then fills.
#pragma once

#include <bitset>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "pkg/backup/restore/fill.h"
#include "pkg/backup/restore/restore.h"
#include "pkg/base/clock.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/meta_client.h"
#include "pkg/shard/slot_table.h"

namespace kdb::backup {

// Every call can be repeated after a crash. Not thread-safe, except for meta().
class NewCluster {
 public:
  using Groups = std::map<uint64_t, std::vector<std::string>>;  // the servers of each group
  static constexpr std::chrono::seconds kChangeTimeout{60};

  // `options` outlives it.
  explicit NewCluster(const RestoreOptions& options) : options_(options) {}

  rpc::MetaClient& meta() { return meta_; }
  // Empty until AwaitServers or Bootstrap has found a cluster.
  const std::string& id() const { return id_; }
  // Returns the error for a server of another cluster.
  static absl::Status NotEmpty(const std::string& server, const std::string& cluster);

  // Waits until all servers answer, so that no server of a cluster in use is overlooked.
  absl::Status AwaitServers();
  // Refuses servers that are below the floor, or cannot read the point's records. Call it before
  // the bootstrap, so that the servers stay empty for another backup or release.
  absl::Status CheckReleases(const Point& point);
  // Servers that are bootstrapped keep their id. FAILED_PRECONDITION: they have another hash seed.
  absl::Status Bootstrap(const std::string& new_id, const Point& point);
  // The catalog is the leader's, so it is never behind.
  absl::StatusOr<std::shared_ptr<const shard::SlotTable>> Table();
  // Returns the groups that get slots, and adds the others to `further`.
  absl::StatusOr<Groups> ChooseGroups(Groups& further);
  absl::Status Join(const Groups& groups);
  // Raises meta to the floor, or further if the point's records need that.
  absl::Status RaiseMeta(const Point& point);
  absl::Status AwaitFeatureVersion(const Point& point, const Groups& groups, ImportTarget& target);

  // The users become ordinary ones: whatever declared one belongs to the old cluster.
  absl::Status RestoreUsers(const Point& point);
  // Call it before the slots get owners, so that no plan can move a slot that should be pinned.
  absl::Status RestorePins(const Point& point);
  // Marks the slots that an earlier run has filled as done, and leaves them where they are.
  absl::Status KeepOwnedSlots(const Groups& groups, ImportTarget& target, FillPlan& plan);
  absl::Status Assign(const shard::SlotGroups& owners, const std::bitset<shard::kSlots>& skipped);

 private:
  std::vector<std::string> AllServers() const;
  absl::Status CheckServers(const std::vector<std::string>& all,
                            const rpc::AdminCalls::Replies<shardpb::IdentifyReply>& replies);
  absl::StatusOr<shardpb::StatusReply> SettledLeader(ImportTarget& target, uint64_t gid,
                                                     const std::vector<std::string>& servers,
                                                     uint64_t attempt);

  const RestoreOptions& options_;
  const SystemClock clock_;
  rpc::AdminClient admin_{options_.tls};
  rpc::MetaClient meta_{{.seeds = options_.meta, .tls = options_.tls}, Random(SystemSeed())};
  std::string id_;
};

// Returns the slots that have an owner.
std::bitset<shard::kSlots> AssignedSlots(const shard::SlotTable& table);

}  // namespace kdb::backup
