// Makes clusters into what their KDBClusters ask for: a pass runs the tasks in order, and writes
// the status last.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "operator/controller/cluster_metrics.h"
#include "operator/controller/conditions.h"
#include "operator/controller/events.h"
#include "operator/controller/key.h"
#include "operator/controller/stall_watch.h"
#include "operator/kube/store.h"
#include "operator/tasks/database.h"
#include "operator/tasks/pass.h"
#include "operator/tasks/scope.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"

namespace kdb::controller {

// All outlive the reconciler.
struct Environment {
  kube::Api& api;
  const kube::Store& store;
  tasks::OpenDatabase open_database;
  const Clock& clock;
  obs::Registry& metrics;
  obs::Logger logger;
  api::Platform platform;
};

// Thread-safe for different clusters; one cluster has one pass at a time.
class Reconciler {
 public:
  explicit Reconciler(Environment env);

  // Blocks for seconds. Returns when to come again, at the latest; nothing: there is no such
  // cluster any more.
  std::optional<std::chrono::milliseconds> Run(const Key& key);

 private:
  // Between the passes of one cluster.
  struct Cluster {
    std::string uid;
    std::string cluster_id;
    std::unique_ptr<tasks::Database> database;
    tasks::Memory memory;
    StallWatch stall;
    std::map<std::string_view, std::string> logged;  // the last line of each unfinished task
    bool logged_done = false;
    std::optional<std::string> replaced_version;  // of the KDBCluster, by the last status write
    std::chrono::nanoseconds next_progress{0};    // no status write for progress alone before this
  };

  std::shared_ptr<Cluster> ClusterOf(const Key& key, const api::Cluster& wanted);
  void AskOtherOperator(const api::Cluster& cluster, const kube::Json& record);
  void Forget(const Key& key);
  void Publish(const tasks::Scope& scope, const tasks::Pass& pass, const kube::Json& status,
               Cluster& known);
  void Announce(const api::Cluster& cluster, const Event& event);
  void Log(const Key& key, Cluster& cluster, const tasks::Pass& pass);

  const Environment env_;
  obs::Histogram& pass_seconds_;
  obs::Counter& writes_;
  obs::Gauge& clusters_gauge_;
  ClusterMetrics cluster_metrics_;
  std::atomic<uint64_t> events_ = 0;  // keeps their names apart

  Mutex mu_;
  std::map<Key, std::shared_ptr<Cluster>> clusters_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::controller
