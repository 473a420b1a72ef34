// Exports the state of each cluster. A server that is gone cannot report that itself.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "operator/controller/key.h"
#include "operator/tasks/scope.h"
#include "pkg/base/mutex.h"
#include "pkg/obs/metrics.h"

namespace kdb::controller {

// Thread-safe.
class ClusterMetrics {
 public:
  // `registry` outlives it.
  explicit ClusterMetrics(obs::Registry& registry);

  // Replaces all series of the cluster.
  void Update(const tasks::Scope& scope, const kube::Json& status);
  void Remove(const Key& key);

 private:
  using Family = prometheus::Family<obs::Gauge>;
  using Series = std::set<std::pair<Family*, obs::Gauge*>>;

  void Keep(const Key& key, Series series);

  Family& conditions_;
  Family& members_wanted_;
  Family& members_healthy_;
  Family& proxies_wanted_;
  Family& proxies_ready_;
  Family& paused_;
  Family& expiry_;
  Family& renewal_due_;
  Family& backup_time_;
  Family& backup_max_age_;
  Family& window_start_;
  Family& archive_gaps_;

  Mutex mu_;
  std::map<Key, Series> series_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::controller
