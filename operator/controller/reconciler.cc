#include "operator/controller/reconciler.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "operator/controller/rivals.h"
#include "operator/controller/status.h"
#include "operator/controller/time_text.h"
#include "operator/resources/names.h"
#include "operator/tasks/tasks.h"
#include "operator/tasks/users/declared_users.h"

namespace kdb::controller {
namespace {

using kube::Json;
using std::chrono::milliseconds;
using tasks::Outcome;
using tasks::Scope;

// Changes of Kubernetes's objects start a pass at once. These are for what only the servers know.
constexpr milliseconds kWhenDone{15'000};
constexpr milliseconds kWhenWaiting{1000};
constexpr milliseconds kWhenFailed{10'000};
constexpr milliseconds kWhenStalled{5000};
constexpr milliseconds kBetweenProgressWrites{5000};

milliseconds NextLook(const tasks::Pass& pass, bool ready) {
  const bool failed = pass.Worst(tasks::Concern::kHealth).kind == Outcome::Kind::kFail;
  milliseconds next = ready || failed ? kWhenDone : kWhenWaiting;
  for (const auto& [task, outcome] : pass.results) {
    if (!outcome || outcome->done()) continue;
    next = std::min(next, outcome->kind == Outcome::Kind::kFail ? kWhenFailed : kWhenWaiting);
  }
  return next;
}

// Both are about the same spec and the same scaling, and no condition changes more than its
// message.
bool OnlyProgressDiffers(const Json& before, const Json& status) {
  const auto same = [](const Json& a, const Json& b, const char* field) {
    return kube::PartAt(a, field) == kube::PartAt(b, field);
  };
  const Json& conditions = kube::PartAt(status, "/conditions");
  return status.contains("scaling") && same(before, status, "/scaling/reason") &&
         same(before, status, "/observedGeneration") &&
         std::all_of(conditions.begin(), conditions.end(), [&](const Json& condition) {
           const Json& old = ConditionIn(before, kube::TextAt(condition, "/type"));
           return same(old, condition, "/status") && same(old, condition, "/reason");
         });
}

// A merge patch: the fields of `status` that differ, and null for those that are gone.
Json Difference(const Json& before, const Json& status) {
  Json patch = Json::object();
  for (const auto& [key, value] : status.items()) {
    const Json old = before.value(key, Json());
    if (old == value) continue;
    patch[key] = old.is_object() && value.is_object() ? Difference(old, value) : value;
  }
  for (const auto& [key, value] : before.items()) {
    if (!status.contains(key)) patch[key] = nullptr;
  }
  return patch;
}

}  // namespace

Reconciler::Reconciler(Environment env)
    : env_(std::move(env)),
      pass_seconds_(env_.metrics.AddLatency("kdb_operator_pass_seconds",
                                            "Time of one pass over one cluster")),
      writes_(env_.metrics.AddCounter("kdb_operator_status_writes_total",
                                      "Changes of a cluster's status")),
      clusters_gauge_(env_.metrics.AddGauge("kdb_operator_clusters", "Clusters that are managed")),
      cluster_metrics_(env_.metrics) {}

std::optional<milliseconds> Reconciler::Run(const Key& key) {
  const auto start = env_.clock.Monotonic();
  const kube::Object object = env_.store.Get(kube::kCluster, key.first, key.second);
  absl::StatusOr<api::Cluster> wanted =
      object == nullptr ? absl::NotFoundError("") : api::ParseCluster(*object);
  if (!wanted.ok()) {
    Forget(key);
    if (object != nullptr) return std::nullopt;
    const Outcome users = tasks::ReportMissingCluster(env_.api, env_.store, env_.clock.WallMillis(),
                                                      key.first, key.second);
    if (users.done()) return std::nullopt;
    env_.logger->warn("{}/{}: cannot write a user's status: {}", key.first, key.second,
                      users.message);
    return kWhenFailed;
  }
  wanted->platform = env_.platform;
  const Turn turn = TakeTurn(kube::PartAt(wanted->status, "/operator"),
                             env_.platform.operator_namespace, env_.clock.WallMillis());
  if (!turn.acts) {
    Forget(key);
    AskOtherOperator(*wanted, turn.record);
    return kWhenDone;
  }
  const std::shared_ptr<Cluster> cluster = ClusterOf(key, *wanted);
  Scope scope{.cluster = *wanted,
              .pod_tls = wanted->pod_tls,
              .image = wanted->image,
              .sizes = *wanted,
              .stands_by = wanted->stands_by,
              .api = env_.api,
              .store = env_.store,
              .database = *cluster->database,
              .memory = cluster->memory,
              .now = start,
              .wall_millis = env_.clock.WallMillis()};
  const tasks::Pass pass = tasks::RunTasks(tasks::kTasks, scope);
  Log(key, *cluster, pass);
  bool ready = false, stalled = false;
  if (wanted->deleting) {
    cluster_metrics_.Remove(key);
  } else {
    const Json status =
        StatusOf(scope, pass, Timestamp(env_.clock.WallMillis()), turn.record, cluster->stall);
    cluster_metrics_.Update(scope, status);
    ready = kube::TextAt(ConditionIn(status, "Ready"), "/status") == "True";
    stalled = kube::TextAt(ConditionIn(status, "Stalled"), "/status") == "True";
    Publish(scope, pass, status, *cluster);
  }
  pass_seconds_.Observe(Seconds(env_.clock.Monotonic() - start));
  // A stalled cluster may stay so for days, and each pass asks for Events.
  return std::max(NextLook(pass, ready), stalled ? kWhenStalled : milliseconds(0));
}

// A cluster that was made anew under its old name begins without what was known of the old one.
std::shared_ptr<Reconciler::Cluster> Reconciler::ClusterOf(const Key& key,
                                                           const api::Cluster& wanted) {
  MutexLock lock(mu_);
  std::shared_ptr<Cluster>& cluster = clusters_[key];
  clusters_gauge_.Set(static_cast<double>(clusters_.size()));
  if (cluster == nullptr || cluster->uid != wanted.uid) {
    cluster = std::make_shared<Cluster>();
    cluster->uid = wanted.uid;
    cluster->memory.first_pass = env_.clock.Monotonic();
  }
  if (cluster->database == nullptr || cluster->cluster_id != wanted.cluster_id) {
    cluster->cluster_id = wanted.cluster_id;
    cluster->database = env_.open_database(resources::MetaSeed(wanted), wanted.cluster_id);
  }
  return cluster;
}

void Reconciler::AskOtherOperator(const api::Cluster& cluster, const Json& record) {
  if (record == kube::PartAt(cluster.status, "/operator")) return;
  const absl::Status asked = env_.api
                                 .PatchStatus(kube::kCluster, cluster.ns, cluster.name,
                                              {{"status", {{"operator", record}}}})
                                 .status();
  env_.logger->warn("{}/{}: skipped: managed by the operator in the namespace {}{}", cluster.ns,
                    cluster.name, kube::TextAt(record, "/namespace"),
                    asked.ok() ? "" : "; cannot write the status: " + std::string(asked.message()));
}

void Reconciler::Forget(const Key& key) {
  cluster_metrics_.Remove(key);
  MutexLock lock(mu_);
  clusters_.erase(key);
  clusters_gauge_.Set(static_cast<double>(clusters_.size()));
}

// Without a change there is no write.
void Reconciler::Publish(const Scope& scope, const tasks::Pass& pass, const Json& status,
                         Cluster& known) {
  const api::Cluster& cluster = scope.cluster;
  // The store lacks the last write, so its Events would come twice. It starts a pass on arrival.
  if (known.replaced_version == cluster.resource_version) return;
  const Json patch = Difference(cluster.status, status);
  if (patch.empty()) return;
  if (scope.now < known.next_progress && OnlyProgressDiffers(cluster.status, status)) return;
  const absl::StatusOr<Json> written =
      env_.api.PatchStatus(kube::kCluster, cluster.ns, cluster.name, {{"status", patch}});
  if (!written.ok()) {
    if (!absl::IsNotFound(written.status())) {
      env_.logger->warn("{}/{}: cannot write the status: {}", cluster.ns, cluster.name,
                        std::string(written.status().message()));
    }
    return;
  }
  writes_.Increment();
  if (kube::TextAt(*written, "/metadata/resourceVersion") != cluster.resource_version) {
    known.replaced_version = cluster.resource_version;
  }
  known.next_progress = env_.clock.Monotonic() + kBetweenProgressWrites;
  for (const Event& event : EventsOf(scope, pass, status)) Announce(cluster, event);
}

// `kubectl describe` shows it.
void Reconciler::Announce(const api::Cluster& cluster, const Event& event) {
  const int64_t millis = env_.clock.WallMillis();
  const Json object =
      EventObject(cluster, event, fmt::format("{:x}.{:08x}", millis, ++events_), Timestamp(millis));
  absl::Status status = env_.api.Create(kube::kEvent, object).status();
  if (!status.ok()) {
    env_.logger->warn("{}/{}: cannot write an event: {}", cluster.ns, cluster.name,
                      std::string(status.message()));
  }
}

// A line for every change, not for every pass.
void Reconciler::Log(const Key& key, Cluster& cluster, const tasks::Pass& pass) {
  std::map<std::string_view, std::string> lines;
  for (const auto& [task, outcome] : pass.results) {
    if (!outcome || outcome->done()) continue;
    const std::string& line = lines[task->name] =
        fmt::format("{}: {}: {}", task->name, outcome->reason, outcome->message);
    if (line == cluster.logged[task->name]) continue;
    const bool bad = outcome->kind != Outcome::Kind::kWait;
    env_.logger->log(bad ? spdlog::level::warn : spdlog::level::info, "{}/{}: {}", key.first,
                     key.second, line);
  }
  if (lines.empty() && !cluster.logged_done) {
    env_.logger->info("{}/{}: all tasks are done", key.first, key.second);
  }
  cluster.logged_done = lines.empty();
  cluster.logged = std::move(lines);
}

}  // namespace kdb::controller
