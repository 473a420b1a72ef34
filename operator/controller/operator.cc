#include "operator/controller/operator.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "operator/resources/names.h"

namespace kdb::controller {
namespace {

constexpr char kOurs[] = "app.kubernetes.io/managed-by=kdb-operator";
constexpr std::chrono::milliseconds kSyncPause{200};
// Changes come in bursts: one pass sees them all.
constexpr std::chrono::milliseconds kGather{50};

}  // namespace

// A pass that saw only a part would take the rest for missing. It can do without the nodes, and
// without KDBUsers and KDBBackups, whose APIs may not be installed.
bool IsSynced(const Watchers& watchers, const std::string& ns) {
  return std::all_of(watchers.begin(), watchers.end(), [&](const auto& watcher) {
    const bool needed = watcher->kind().namespaced && !kube::NamesCluster(watcher->kind()) &&
                        (watcher->ns().empty() || watcher->ns() == ns);
    return !needed || watcher->synced();
  });
}

Operator::Operator(const OperatorOptions& options, kube::Api& api,
                   tasks::OpenDatabase open_database, const Clock& clock, obs::Registry& metrics,
                   obs::Logger logger)
    : api_(api),
      reconciler_(
          {api, store_, std::move(open_database), clock, metrics, logger, options.platform}) {
  std::vector<std::string> namespaces = options.namespaces;
  if (namespaces.empty()) namespaces.emplace_back();
  const kube::Watcher::Environment env{
      api,
      store_,
      clock,
      metrics.AddGauge("kdb_operator_failing_watches",
                       "Watches whose last call failed, for example in a deleted namespace"),
      std::move(logger),
      [this](const kube::Kind& kind, const kube::Json& object) { OnChange(kind, object); }};
  const auto watch = [&](const kube::Kind& kind, const kube::Selection& selection) {
    watchers_.push_back(
        std::make_unique<kube::Watcher>(env, kind, selection, Random(SystemSeed())));
  };
  watch(kube::kNode, {});
  for (const std::string& ns : namespaces) {
    for (const kube::Kind& kind : kube::kWatchedKinds) {
      watch(kind, {.ns = ns, .labels = kube::IsCustomResource(kind) ? "" : kOurs});
    }
  }
  for (const auto& watcher : watchers_)
    threads_.emplace_back([this, &watcher] { Follow(*watcher); });
  for (int i = 0; i < options.workers; ++i) threads_.emplace_back([this] { Work(); });
}

Operator::~Operator() {
  queue_.Stop();
  api_.Stop();
  stopping_.Stop();
  for (std::thread& thread : threads_) thread.join();
}

// A node that fails changes its pods, so it needs no pass of its own.
void Operator::OnChange(const kube::Kind& kind, const kube::Json& object) {
  const std::string name = kind == kube::kCluster ? kube::NameOf(object)
                           : kube::NamesCluster(kind)
                               ? kube::TextAt(object, "/spec/cluster")
                               : kube::LabelOf(object, resources::kInstanceLabel);
  if (kind.namespaced && !name.empty()) {
    queue_.Add({kube::NamespaceOf(object), name}, std::chrono::steady_clock::now() + kGather);
  }
}

void Operator::Follow(kube::Watcher& watcher) {
  while (const std::optional<std::chrono::milliseconds> pause = watcher.Step()) {
    if (!stopping_.Pause(*pause)) return;
  }
}

void Operator::Work() {
  while (std::optional<Key> key = queue_.Take()) {
    std::optional<std::chrono::milliseconds> again = kSyncPause;
    if (IsSynced(watchers_, key->first)) again = reconciler_.Run(*key);
    queue_.Finish(*key);
    if (again) queue_.Add(*key, std::chrono::steady_clock::now() + *again);
  }
}

}  // namespace kdb::controller
