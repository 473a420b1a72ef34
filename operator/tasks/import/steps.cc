#include "operator/tasks/import/steps.h"

#include <fmt/format.h>

#include <cstdint>
#include <string>

#include "absl/strings/numbers.h"
#include "operator/resources/backup.h"
#include "operator/tasks/objects.h"

namespace kdb::tasks {
namespace {

using ImportStep = api::Import::Step;

constexpr char kImportReminderAnnotation[] = "kdb.eraft.io/import-reminder";
// When the operator withdrew the pod's word, in Unix milliseconds.
constexpr char kImportWithdrawnAnnotation[] = "kdb.eraft.io/import-withdrawn";
constexpr int64_t kImportReminderMillis = 5000;
// kdb-backup must see the empty file before it can get the same word again.
constexpr int64_t kImportWithdrawalMillis = 3 * kImportReminderMillis;

std::string WordOfImporter(const kube::Json& pod) {
  return kube::AnnotationOf(pod, resources::kImportStepAnnotation);
}

bool IsWithdrawingWord(const Scope& scope, const kube::Json& pod) {
  int64_t since = 0;
  return WordOfImporter(pod).empty() &&
         absl::SimpleAtoi(kube::AnnotationOf(pod, kImportWithdrawnAnnotation), &since) &&
         since > scope.wall_millis - kImportWithdrawalMillis;
}

bool IsCutoverPhase(const std::string& phase) {
  return phase == "Comparing" || phase == "Prepared" || phase == "Pausing" ||
         phase == "ClientsMayMove";
}

// After a failed cutover, kdb-backup follows the source again. The failure holds until the step
// changes, also for a new pod: the user may have started the workers again.
bool HasStepFailed(ImportStep step, const kube::Json& before, const kube::Json& status) {
  const std::string phase = kube::TextAt(status, "/phase");
  if ((step != ImportStep::kPrepare && step != ImportStep::kSwitch) || IsCutoverPhase(phase) ||
      phase == "Switched") {
    return false;
  }
  if (kube::TextAt(before, "/failedStep") == api::NameOfStep(step)) return true;
  return kube::TextAt(before, "/pod") == kube::TextAt(status, "/pod") &&
         IsCutoverPhase(kube::TextAt(before, "/phase")) &&
         (phase == "Following" || phase == "CaughtUp");
}

const char* AdviceToRepeat(ImportStep step) {
  return step == ImportStep::kPrepare ? "set spec.import.step to Follow, and then to Prepare"
                                      : "set spec.import.step to Prepare, and later to Switch";
}

// Returns the word that the pod should have.
std::string WantedWord(const Scope& scope, const kube::Json& pod) {
  const ImportStep step = scope.cluster.live_import->step;
  const std::string phase = kube::TextAt(scope.import_status, "/phase");
  std::string word = WordOfImporter(pod);
  if (step == ImportStep::kDone) return "done";
  // The cutover would pause the source, and the status could not say when clients may move.
  if (phase == "Unknown" || IsWithdrawingWord(scope, pod)) return word;
  const bool has_failed = scope.import_status.contains("failedStep");
  if (step == ImportStep::kSwitch && !has_failed) return "switch";
  // An earlier step does not stop a cutover, so the word must keep showing that cutover.
  if (!word.empty() && phase != "CaughtUp") return word;
  return step == ImportStep::kPrepare && !has_failed ? "prepare" : "";
}

}  // namespace

bool HasCutoverStarted(const kube::Json& pod) {
  const std::string word = WordOfImporter(pod);
  return !word.empty() && word != "prepare";
}

void DescribeStep(const Scope& scope, const kube::Json& before, const kube::Object& pod,
                  kube::Json* status) {
  const ImportStep step = scope.cluster.live_import->step;
  const std::string phase = kube::TextAt(*status, "/phase");
  const bool has_failed = HasStepFailed(step, before, *status);
  if (has_failed) {
    (*status)["failedStep"] = api::NameOfStep(step);
    (*status)["reason"] = "CutoverFailed";
  }
  if (pod == nullptr || phase == "Failed" || phase == "Switched") return;
  // The pod may have read a word just before its withdrawal.
  const bool is_cutting_over =
      phase == "Pausing" || phase == "ClientsMayMove" ||
      (phase == "Unknown" && kube::At<bool>(before, "/cutoverStarted", false));
  if (is_cutting_over || (HasCutoverStarted(*pod) && !has_failed)) {
    (*status)["cutoverStarted"] = true;
  }
  if (phase == "Unknown" || (IsCutoverPhase(phase) && phase != "Prepared")) return;
  const bool waits = phase == "CaughtUp";
  if (has_failed) {
    (*status)["message"] = fmt::format(
        "the cutover failed, and the source keeps serving. Remove the cause, which the Job's log "
        "names. Then {}",
        AdviceToRepeat(step));
  } else if ((waits && step == ImportStep::kPrepare) ||
             ((waits || phase == "Prepared") && step == ImportStep::kSwitch)) {
    // A cutover can also fail between two looks.
    (*status)["message"] = fmt::format(
        "Kubernetes can take two minutes to pass the step {} to the Job. If the Job's log says "
        "that there was no cutover, {}",
        api::NameOfStep(step), AdviceToRepeat(step));
  }
}

// If the kubelet misses a change, its next sync is over a minute away. So the pod keeps changing
// while kdb-backup waits for the word.
Outcome PassStepOn(Scope& scope, const kube::Json& pod) {
  const std::string word = WantedWord(scope, pod);
  const std::string phase = kube::TextAt(scope.import_status, "/phase");
  bool waits = phase == "CaughtUp" || (word == "switch" && phase == "Prepared");
  if (word == "done") waits = phase == "ClientsMayMove";
  if (word.empty()) waits = IsWithdrawingWord(scope, pod);
  const std::string reminder = std::to_string(scope.wall_millis / kImportReminderMillis);
  const bool reminds = waits && kube::AnnotationOf(pod, kImportReminderAnnotation) != reminder;
  const bool changes = WordOfImporter(pod) != word;
  if (!reminds && !changes) return Done();
  kube::Json patch;
  kube::Json& annotations = patch["metadata"]["annotations"];
  annotations[kImportReminderAnnotation] = reminder;
  annotations[resources::kImportStepAnnotation] = word;
  if (changes && word.empty()) {
    annotations[kImportWithdrawnAnnotation] = std::to_string(scope.wall_millis);
  }
  const absl::Status status =
      scope.api.Patch(kube::kPod, scope.cluster.ns, kube::NameOf(pod), patch).status();
  return status.ok() ? Done() : ApiError(status);
}

}  // namespace kdb::tasks
