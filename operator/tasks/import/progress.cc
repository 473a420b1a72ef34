#include "operator/tasks/import/progress.h"

#include <fmt/format.h>

#include <chrono>
#include <cmath>
#include <string_view>
#include <utility>

#include "operator/resources/backup.h"
#include "operator/resources/metrics_text.h"
#include "operator/resources/names.h"
#include "operator/tasks/import/steps.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

struct ImportMemory {
  kube::Json progress;  // the last answer of the import's pod
  std::chrono::nanoseconds next_look{0};
};

// Each new figure is a write of the status, which starts another pass.
constexpr std::chrono::seconds kBetweenImportLooks{5};
constexpr std::chrono::seconds kBetweenLooksInSwitch{1};
constexpr double kLargestImportFigure = 1e15;

struct ImportPhase {
  const char* label = "";  // in the metric
  const char* name = "";   // in the status
  const char* message = "";
  bool has_percent = false;
};

constexpr ImportPhase kImportPhases[] = {
    {"connecting", "Connecting", "the Job is connecting to the source"},
    {"receiving", "Receiving", "the source is sending its snapshot", true},
    {"checking", "Checking", "the Job is checking the snapshot", true},
    {"loading", "Loading", "the Job is loading the snapshot", true},
    {"following", "Following", "the Job is applying the source's writes"},
    {"caught-up", "CaughtUp", "set spec.import.step to Prepare when you are ready for the cutover"},
    {"comparing", "Comparing", "the Job is comparing all keys while writes continue"},
    {"prepared", "Prepared",
     "stop all workers, let them finish their jobs, and then set spec.import.step to Switch. "
     "The Job's log says how long writes will stop, and whether you must stop all other writers "
     "too"},
    {"pausing", "Pausing",
     "waiting for the source's writes to stop; if this takes long, read the Job's log"},
    {"clients-may-move", "ClientsMayMove",
     "move all clients to this cluster now, and then set spec.import.step to Done"}};

// Negative: the series is missing or has no usable value.
double ImportFigure(std::string_view metrics, std::string_view series) {
  const std::string name = fmt::format("kdb_import_{}", series);
  return resources::SampleOf(metrics, name, kLargestImportFigure).value_or(-1);
}

kube::Json InPhase(const char* phase, const std::string& message) {
  return {{"phase", phase}, {"message", message}};
}

kube::Json ProgressIn(std::string_view metrics, const kube::Json& pod) {
  for (const ImportPhase& phase : kImportPhases) {
    if (ImportFigure(metrics, fmt::format("phase{{phase=\"{}\"}}", phase.label)) != 1) continue;
    kube::Json progress = InPhase(phase.name, phase.message);
    const auto add = [&](const char* field, double value) {
      if (value >= 0) progress[field] = std::llround(value);
    };
    add("lagBytes", ImportFigure(metrics, "lag_bytes"));
    add("lagSeconds", ImportFigure(metrics, "lag_seconds"));
    add("secondsLeft", ImportFigure(metrics, "remaining_seconds"));
    if (phase.has_percent) add("percent", 100 * ImportFigure(metrics, "progress_ratio"));
    return progress;
  }
  return InPhase("Unknown",
                 fmt::format("the operator cannot read port {} of the pod {}: check the pod's log, "
                             "and any network policy or service mesh. {}",
                             resources::kAdminPort, kube::NameOf(pod),
                             HasCutoverStarted(pod) ? "Once the log says that clients may move, "
                                                      "move them and set spec.import.step to Done"
                                                    : "No cutover starts meanwhile"));
}

kube::Json AskImporter(Scope& scope, const api::Import& spec, const kube::Json& pod) {
  ImportMemory& memory = scope.memory.Of<ImportMemory>();
  if (scope.now >= memory.next_look) {
    const bool follows = spec.step == api::Import::Step::kFollow;
    const std::string metrics = scope.database.Metrics(AdminAddress(pod)).value_or("");
    memory.progress = ProgressIn(metrics, pod);
    memory.next_look = scope.now + (follows ? kBetweenImportLooks : kBetweenLooksInSwitch);
  }
  return memory.progress;
}

// The pod that told clients to move renews the source's pause, and no other can take over.
bool PauseIsLost(const Scope& scope, const kube::Json& before) {
  if (!kube::At<bool>(before, "/clientsMayMove", false)) return false;
  const kube::Object pod =
      scope.store.Get(kube::kPod, scope.cluster.ns, kube::TextAt(before, "/pod"));
  return pod == nullptr || kube::IsDeleting(*pod) ||
         !ContainerRuns(*pod, resources::kBackupContainer) ||
         kube::TextAt(*pod, "/status/phase") == "Failed" || AbsenceOfNode(scope, *pod).has_value();
}

kube::Json AfterSwitch(const kube::Json& report) {
  const std::string ended = "the import has ended, and spec.import may be removed";
  const std::string warning = WithFieldNames(kube::TextAt(report, "/warning"), "import");
  if (warning.empty()) return InPhase("Switched", ended);
  kube::Json progress = InPhase("Switched", ended + ". Warning: " + warning);
  progress["reason"] = "SwitchedWithWarning";
  return progress;
}

// `before` is the last status of this import. `job` and `pod` may be null.
kube::Json ProgressOfImport(Scope& scope, const api::Import& spec, const kube::Json& before,
                            const kube::Object& job, const kube::Object& pod) {
  const std::string phase = kube::TextAt(before, "/phase");
  const JobState state = job == nullptr ? JobState() : StateOfJob(scope, *job);
  if (phase == "Switched") return before;  // the report may be gone
  // The pod succeeds a moment before its Job.
  if (state.phase == JobState::Phase::kSucceeded || !state.report.is_null()) {
    return AfterSwitch(state.report);
  }
  if (PauseIsLost(scope, before)) {
    if (phase == "Failed") return before;  // later pods only find that the target is not empty
    return InPhase("Failed",
                   "clients were told to move, but the source accepts writes again, and nothing "
                   "copies them: stop its writers now; " +
                       (state.trouble.empty() ? "the Job's pod was deleted" : state.trouble));
  }
  if (pod != nullptr) return AskImporter(scope, spec, *pod);
  if (state.phase == JobState::Phase::kFailed) {
    const bool switches =
        spec.step == api::Import::Step::kPrepare || spec.step == api::Import::Step::kSwitch;
    return InPhase(
        "Failed",
        state.trouble + (switches ? "; before another try, set spec.import.step to Follow" : ""));
  }
  if (job == nullptr && spec.step == api::Import::Step::kDone) {
    return InPhase("Skipped",
                   "spec.import.step is Done, so no import starts; set it to Follow to start one");
  }
  if (scope.cluster.hibernate) return InPhase("Pending", "spec.hibernate is true");
  return InPhase("Pending", state.trouble.empty() ? "waiting for the Job's pod" : state.trouble);
}

// `job` may be null, or still be the import's Job.
kube::Json ProgressOfAbandoning(const Scope& scope, const api::Import& spec,
                                const kube::Json& before, const kube::Object& job) {
  const bool has_job = job != nullptr && ServesRequest(*job, resources::AbandonRequest(spec));
  const JobState state = has_job ? StateOfJob(scope, *job) : JobState();
  if (kube::TextAt(before, "/phase") == "Abandoned" || state.phase == JobState::Phase::kSucceeded ||
      !state.report.is_null()) {
    return InPhase("Abandoned",
                   "no unfinished import is left, and spec.import may be removed. The Job's log "
                   "says whether it deleted data");
  }
  if (state.phase == JobState::Phase::kFailed) return InPhase("Failed", state.trouble);
  if (scope.cluster.hibernate) return InPhase("Abandoning", "spec.hibernate is true");
  return InPhase("Abandoning",
                 state.trouble.empty() ? "a Job deletes the import's data" : state.trouble);
}

}  // namespace

bool Abandons(const api::Import& spec, const kube::Json& status) {
  return spec.step == api::Import::Step::kAbandon && !status.contains("clientsMayMove") &&
         !status.contains("cutoverStarted");
}

bool ServesRequest(const kube::Json& job, const std::string& request) {
  return !kube::IsDeleting(job) &&
         kube::AnnotationOf(job, resources::kRequestAnnotation) == request;
}

kube::Object ImportingPod(const Scope& scope, const kube::Json& job) {
  for (const kube::Object& pod : BackupObjects(scope, kube::kPod, "import")) {
    if (kube::TextAt(*pod, "/metadata/ownerReferences/0/uid") == kube::UidOf(job) &&
        !kube::IsDeleting(*pod) && ContainerRuns(*pod, resources::kBackupContainer)) {
      return pod;
    }
  }
  return nullptr;
}

Outcome ReadImport(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (!cluster.live_import) return Done();
  const api::Import& spec = *cluster.live_import;
  kube::Json before = kube::PartAt(cluster.status, "/import");
  if (!spec.IsDescribedBy(before)) before = nullptr;
  const kube::Object stored =
      scope.store.Get(kube::kJob, cluster.ns, resources::ImportName(cluster));
  const bool imports = stored != nullptr && ServesRequest(*stored, resources::ImportRequest(spec));
  const kube::Object job = imports ? stored : nullptr;
  const kube::Object pod = job == nullptr ? nullptr : ImportingPod(scope, *job);
  if (pod == nullptr || kube::NameOf(*pod) != kube::TextAt(before, "/pod")) {
    scope.memory.Of<ImportMemory>().next_look = {};
  }

  kube::Json status = ProgressOfImport(scope, spec, before, job, pod);
  const std::string phase = kube::TextAt(status, "/phase");
  if (pod != nullptr) status["pod"] = kube::NameOf(*pod);
  DescribeStep(scope, before, pod, &status);
  const bool released = kube::At<bool>(before, "/clientsMayMove", false);
  if (released) status["pod"] = kube::TextAt(before, "/pod");
  if (released || phase == "ClientsMayMove" || phase == "Switched") status["clientsMayMove"] = true;
  if (Abandons(spec, status)) status = ProgressOfAbandoning(scope, spec, before, stored);
  status["from"] = spec.from;
  if (!spec.databases.empty()) status["databases"] = spec.databases;
  scope.import_status = std::move(status);
  return pod == nullptr ? Done() : Deferred("Importing", "the phase is " + phase);
}

}  // namespace kdb::tasks
