// Decides when meta's leader finalizes an upgrade (../README.md). The leader asks every member
// itself, because a group's leader only remembers the version that a member last had.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/meta/proxy_reports.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/rpc/admin_calls.h"
#include "pkg/shard/feature_versions.h"
#include "proto/meta.pb.h"

namespace kdb::meta {

struct FinalizerOptions {
  static constexpr uint64_t kNeverMs = UINT64_MAX;
  uint64_t after_ms() const { return after ? static_cast<uint64_t>(after->count()) : kNeverMs; }

  // How long all servers and proxies must have been new. Empty: only a call finalizes.
  // The longest time of all meta servers counts, so that a failover cannot shorten the wait.
  std::optional<std::chrono::milliseconds> after = std::chrono::hours(1);
};

// Until its first group registers, a cluster has no data that a rollback would keep.
inline bool IsNewCluster(const catalog::Catalog& catalog) {
  return catalog.groups().empty() && catalog.retired().empty();
}

// FAILED_PRECONDITION if a server that is to join group `gid` is too old for the cluster's data.
// A silent server passes, because the join itself reports that server.
absl::Status CheckMayJoin(rpc::AdminCalls& admin, const catalog::Catalog& catalog, uint64_t gid,
                          const std::vector<std::string>& addresses);

// Thread-safe. `term` is always that of this server's leadership.
class Finalizer {
 public:
  static constexpr std::chrono::seconds kSurveyEvery{2};
  static constexpr std::chrono::seconds kAnswerWithin{2};

  // All references outlive the object.
  Finalizer(const FinalizerOptions& options, ProxyReports& proxies, rpc::AdminCalls& admin,
            const Clock& clock, obs::Logger logger, obs::Registry& metrics);

  // Restarts the wait, because this server did not see the cluster under other leaders.
  void StartOver();
  bool IsSurveyDue(const catalog::Catalog& catalog) const;

  // These three ask all members, and block until those answer or kAnswerWithin has passed.
  // Returns the versions that the cluster is to be raised to now, if any.
  std::optional<shard::FeatureVersions> Step(const catalog::Catalog& catalog, uint64_t term);
  // OK if only the wait is left. Errors as FinalizeUpgrade in proto/meta.proto.
  absl::Status CheckReady(const catalog::Catalog& catalog, uint64_t term);
  // For a catalog without groups: OK if all meta servers are up, and support `release`.
  absl::Status CheckMetaServers(const catalog::Catalog& catalog,
                                const shard::FeatureVersions& release);

  metapb::UpgradeStatus Status(const catalog::Catalog& catalog,
                               const std::vector<metapb::GroupUsage>& groups) const;
  // Sets the gauges.
  void Show(const catalog::Catalog& catalog, bool leads);

 private:
  struct Survey {
    std::optional<metapb::UpgradeStatus> obstacle;
    // The newest versions that a shard group has in force.
    shard::FeatureVersions of_groups = shard::kFloor;
    // The newest versions that all meta servers are known to support.
    shard::FeatureVersions of_meta_servers = shard::kFinalized;
    uint64_t wait_ms = 0;
  };
  // A member that does not support `release` is an obstacle.
  Survey AskMembers(const catalog::Catalog& catalog, const shard::FeatureVersions& release);
  Survey AskAll(const catalog::Catalog& catalog, uint64_t term);
  uint64_t LeftMsLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const FinalizerOptions options_;
  ProxyReports& proxies_;
  rpc::AdminCalls& admin_;
  const Clock& clock_;
  const obs::Logger logger_;
  obs::Gauge& rollback_possible_;
  std::map<metapb::UpgradeStatus::State, obs::Gauge*> waiting_;

  mutable Mutex mu_;
  uint64_t wait_ms_ ABSL_GUARDED_BY(mu_) = 0;
  SteadyTime next_survey_ ABSL_GUARDED_BY(mu_);
  std::optional<SteadyTime> ready_since_ ABSL_GUARDED_BY(mu_);
  metapb::UpgradeStatus obstacle_ ABSL_GUARDED_BY(mu_);  // while `ready_since_` is empty
};

}  // namespace kdb::meta
