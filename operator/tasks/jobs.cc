#include "operator/tasks/jobs.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/time/time.h"
#include "operator/resources/backup.h"
#include "operator/tasks/diagnosis.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/obstacles.h"
#include "operator/tasks/pods.h"

namespace kdb::tasks {
namespace {

constexpr size_t kLongestJobError = 1000;
// The store may hear of a Job's end before it hears of its pod's.
constexpr int64_t kReportPatienceSeconds = 10;
// Kubernetes has refused the pod of a Job that is this old and has none.
constexpr int64_t kPodPatienceSeconds = 10;

struct FlagField {
  std::string_view flag;
  std::string_view field;
  bool only_restore = false;
};

constexpr FlagField kFlagFields[] = {{"--store", "store"},
                                     {"--s3-endpoint", "store.endpoint"},
                                     {"--s3-region", "store.region"},
                                     {"--s3-cacert", "store.caSecretName"},
                                     {"--s3-credentials", "store.credentialsSecretName"},
                                     {"--s3-virtual-host", "store.virtualHost"},
                                     {"--s3-encryption", "store.encryption"},
                                     {"--s3-kms-key", "store.kmsKey"},
                                     {"--cloud-endpoint", "store.endpoint"},
                                     {"--cloud-cacert", "store.caSecretName"},
                                     {"--cloud-credentials", "store.credentialsSecretName"},
                                     {"--cloud-metadata", "store.serviceAccountName"},
                                     {"--scratch", "scratch"},
                                     {"--keep", "keep"},
                                     {"--cluster", "clusterID", true},
                                     {"--backup", "backup", true},
                                     {"--at", "time", true},
                                     {"--allow-stale", "allowStale", true},
                                     {"--allow-mismatch", "allowMismatch", true},
                                     {"--any-architecture", "anyArchitecture"}};

constexpr FlagField kImportFields[] = {{"--from", "from"},
                                       {"--from-user", "user"},
                                       {"--from-password", "passwordSecretName"},
                                       {"--from-cacert", "caSecretName"},
                                       {"--from-cert", "sourceCertificateSecretName"},
                                       {"--cert", "targetCertificateSecretName"},
                                       {"--db", "databases"},
                                       {"--skip", "skip"},
                                       {"--max-spool", "maxSpool"},
                                       {"--restart", "restart"},
                                       {"--scratch", "scratch"}};

std::string FieldOrWord(const std::string& word, const std::string& verb) {
  if (verb == "import") {
    const auto* found = std::ranges::find(kImportFields, word, &FlagField::flag);
    return found == std::end(kImportFields) ? word : fmt::format("spec.import.{}", found->field);
  }
  if (verb == "rescue" && word == "--empty") return "spec.rescue.acceptEmptySlots";
  if (verb == "rescue" && word == "--choose-again") return "spec.rescue.chooseAgain";
  if (verb == resources::kStandbyVerb) {
    if (word == "--allow-stale") return "spec.standby.promote.allowStale";
    if (word == "--fence-store") return "spec.standby.fenceStore";
    if (word == "--backup" || word == "--at" || word == "--allow-mismatch") return word;
  }
  const bool restores = verb == "restore" || verb == resources::kStandbyVerb;
  const auto* found = std::ranges::find(kFlagFields, word, &FlagField::flag);
  const bool known = found != std::end(kFlagFields) && (restores || !found->only_restore);
  return known ? fmt::format("spec.{}.{}", restores ? verb : "backup", found->field) : word;
}

std::vector<std::string> CredentialKeys(const api::BackupStore& store) {
  if (store.IsGoogle()) return {"credentials.json"};
  if (store.IsAzure()) return {"AZURE_STORAGE_KEY"};
  return {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"};
}

// The oldest first.
std::vector<kube::Object> PodsOfJob(const Scope& scope, const kube::Json& job) {
  auto pods = BackupObjects(scope, kube::kPod, kube::LabelOf(job, resources::kVerbLabel));
  std::erase_if(pods, [&](const kube::Object& pod) {
    return kube::TextAt(*pod, "/metadata/ownerReferences/0/uid") != kube::UidOf(job);
  });
  std::stable_sort(pods.begin(), pods.end(), [](const auto& a, const auto& b) {
    return SecondsAt(*a, "/metadata/creationTimestamp") <
           SecondsAt(*b, "/metadata/creationTimestamp");
  });
  return pods;
}

// Null while the container has not ended. A container that waits for its restart has ended.
kube::Json EndOfContainer(const kube::Json& pod) {
  for (const kube::Json& container : kube::PartAt(pod, "/status/containerStatuses")) {
    if (kube::TextAt(container, "/name") != resources::kBackupContainer) continue;
    const bool waits = !kube::PartAt(container, "/state/waiting").is_null();
    return kube::PartAt(container, waits ? "/lastState/terminated" : "/state/terminated");
  }
  return {};
}

kube::Json ReportIn(const kube::Json& end) {
  kube::Json report =
      kube::Json::parse(kube::TextAt(end, "/message"), nullptr, /*allow_exceptions=*/false);
  return report.is_object() ? report : kube::Json::object();
}

// Keeps the end of a long text, in whole UTF-8 characters.
std::string Shortened(std::string text) {
  absl::StripTrailingAsciiWhitespace(&text);
  if (text.size() <= kLongestJobError) return text;
  size_t start = text.size() - kLongestJobError;
  while (start < text.size() && (static_cast<unsigned char>(text[start]) & 0xC0) == 0x80) ++start;
  return "..." + text.substr(start);
}

// A process that wrote no report leaves the end of its log. Empty if the pod has left no text.
std::string RawErrorOfPod(const kube::Json& pod) {
  const kube::Json end = EndOfContainer(pod);
  if (kube::TextAt(end, "/reason") == "OOMKilled") return "it ran out of memory (OOMKilled)";
  for (const std::string& text :
       {kube::TextAt(pod, "/status/message"), kube::TextAt(ReportIn(end), "/error"),
        kube::TextAt(end, "/message")}) {
    if (!text.empty()) return Shortened(text);
  }
  return "";
}

// Splits a text into words and single other characters, so that the parts add up to the text.
std::vector<std::string> PartsOfMessage(const std::string& message) {
  std::vector<std::string> parts;
  for (size_t at = 0; at < message.size(); at += parts.back().size()) {
    const size_t end = message.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-", at);
    parts.push_back(message.substr(at, std::max<size_t>(end - at, 1)));
  }
  return parts;
}

// The report of kdb-backup has no field for the flags that it offers as a way on.
std::set<std::string> FlagsInError(const kube::Json& pod) {
  std::set<std::string> flags;
  for (const std::string& word : PartsOfMessage(RawErrorOfPod(pod))) {
    if (word.starts_with("--")) flags.insert(word);
  }
  return flags;
}

// Returns a container that runs on after kdb-backup has ended, such as a service mesh's proxy.
// Native sidecars do not count: Kubernetes stops them.
std::string LingeringContainer(const kube::Json& pod) {
  if (EndOfContainer(pod).is_null()) return "";
  for (const kube::Json& container : kube::PartAt(pod, "/status/containerStatuses")) {
    if (kube::PartAt(container, "/state/running").is_null()) continue;
    return kube::TextAt(container, "/name");
  }
  return "";
}

std::string AdviceOnSidecar(const std::string& container) {
  return fmt::format(
      "the container {} keeps the Job from ending. Make it a native sidecar, or keep it out with "
      "podTemplate",
      container);
}

// A sidecar keeps the pod Running, but the source's pause ends with kdb-backup.
void NoteEndOfImport(const kube::Json& pod, JobState* state) {
  const kube::Json end = EndOfContainer(pod);
  state->phase = JobState::Phase::kRunning;
  if (kube::At<int>(end, "/exitCode", -1) == 0) {
    state->report = ReportIn(end);
    return;
  }
  state->trouble = fmt::format("pod {}: {}", kube::NameOf(pod), ErrorOfPod(pod));
  if (const std::string other = LingeringContainer(pod); !other.empty() && !kube::IsDeleting(pod)) {
    state->phase = JobState::Phase::kFailed;  // Kubernetes starts no other pod
    state->trouble += "; " + AdviceOnSidecar(other);
  }
}

JobState StateOfPods(const Scope& scope, const std::vector<kube::Object>& pods) {
  JobState state;
  for (const kube::Object& pod : pods) {
    const std::string phase = kube::TextAt(*pod, "/status/phase");
    if (phase == "Running" && kube::LabelOf(*pod, resources::kVerbLabel) == "import" &&
        !EndOfContainer(*pod).is_null()) {
      NoteEndOfImport(*pod, &state);
      continue;
    }
    if (const std::string other = LingeringContainer(*pod); phase == "Running" && !other.empty()) {
      state.trouble = fmt::format("pod {}: kdb-backup has ended, but {}", kube::NameOf(*pod),
                                  AdviceOnSidecar(other));
      continue;
    }
    if (const auto absence = HasEnded(*pod) ? std::nullopt : AbsenceOfNode(scope, *pod)) {
      state.trouble =
          fmt::format("pod {} is unavailable, because {}", kube::NameOf(*pod), absence->what);
      continue;
    }
    if (phase == "Succeeded") state.report = ReportIn(EndOfContainer(*pod));
    if (phase == "Running" || phase == "Succeeded") state.phase = JobState::Phase::kRunning;
    if (phase == "Failed") {
      if (kube::TextAt(*pod, "/status/reason") == "Evicted") ++state.evictions;
      state.flags = FlagsInError(*pod);
      state.trouble = fmt::format("pod {}: {}", kube::NameOf(*pod), ErrorOfPod(*pod));
    } else if (const auto problem = DiagnosePod(scope, *pod)) {
      state.trouble = problem->message;
    } else if (phase == "Pending" && !state.trouble.empty()) {
      state.trouble += fmt::format("; pod {} has not started", kube::NameOf(*pod));
    }
  }
  return state;
}

}  // namespace

std::string ErrorOfPod(const kube::Json& pod) {
  const std::string error = RawErrorOfPod(pod);
  if (!error.empty()) return WithFieldNames(error, kube::LabelOf(pod, resources::kVerbLabel));
  return fmt::format("it exited with code {}", kube::At<int>(EndOfContainer(pod), "/exitCode", -1));
}

Outcome CheckSecret(Scope& scope, const std::string& name, const std::string& field,
                    const std::vector<std::string>& keys) {
  if (name.empty()) return Done();
  const auto secret = scope.api.Get(kube::kSecret, scope.cluster.ns, name);
  if (absl::IsNotFound(secret.status())) {
    return LateSecret(fmt::format("{}: there is no Secret {}", field, name));
  }
  if (!secret.ok()) return ApiError(secret.status());
  for (const std::string& key : keys) {
    if (kube::PartAt(*secret, "/data").contains(key)) continue;
    return LateSecret(fmt::format("{}: the Secret {} has no key {}", field, name, key));
  }
  return Done();
}

JobState StateOfJob(const Scope& scope, const kube::Json& job) {
  const std::vector<kube::Object> pods = PodsOfJob(scope, job);
  JobState state = StateOfPods(scope, pods);
  const kube::Json& failed = kube::ConditionOf(job, "Failed");
  const bool has_failed = kube::TextAt(failed, "/status") == "True";
  const kube::Json& end = has_failed ? failed : kube::ConditionOf(job, "Complete");
  if (kube::TextAt(end, "/status") != "True") {
    const int64_t age_s = scope.wall_millis / 1000 - SecondsAt(job, "/metadata/creationTimestamp");
    const auto has_ended = [](const kube::Object& pod) { return HasEnded(*pod); };
    if (state.phase == JobState::Phase::kPending && std::ranges::all_of(pods, has_ended) &&
        age_s >= kPodPatienceSeconds) {
      // The error of an earlier pod does not say why no new one comes.
      const std::string since =
          pods.empty() ? "" : kube::TextAt(*pods.back(), "/metadata/creationTimestamp");
      const std::string refusal = RefusalOfPods(scope, {kube::NameOf(job)}, since);
      state.trouble += (state.trouble.empty() || refusal.empty() ? "" : "; ") + refusal;
    }
    return state;
  }
  state.finished_s = SecondsAt(end, "/lastTransitionTime");
  const bool explained = has_failed ? !state.trouble.empty() : !state.report.is_null();
  if (!explained && scope.wall_millis / 1000 < state.finished_s + kReportPatienceSeconds) {
    state.phase = JobState::Phase::kRunning;
    return state;
  }
  state.phase = has_failed ? JobState::Phase::kFailed : JobState::Phase::kSucceeded;
  if (has_failed && (!explained || kube::TextAt(end, "/reason") == "DeadlineExceeded")) {
    state.trouble = fmt::format("Job {}: {}", kube::NameOf(job), kube::TextAt(end, "/message"));
  }
  return state;
}

std::string WithFieldNames(const std::string& message, const std::string& verb) {
  std::string text;
  for (const std::string& part : PartsOfMessage(message)) text += FieldOrWord(part, verb);
  return text;
}

std::vector<kube::Object> BackupObjects(const Scope& scope, const kube::Kind& kind,
                                        const std::string& verb) {
  std::vector<kube::Object> objects = scope.store.Of(kind, scope.cluster.ns, scope.cluster.name);
  std::erase_if(objects, [&](const kube::Object& object) {
    return kube::LabelOf(*object, resources::kVerbLabel) != verb;
  });
  return objects;
}

Outcome CreateOnce(Scope& scope, const resources::Desired& desired) {
  const absl::Status status = scope.api.Create(desired.kind, desired.object).status();
  if (absl::IsAlreadyExists(status)) {
    return CheckName(scope, desired.kind, kube::NameOf(desired.object));
  }
  return status.ok() ? Done() : Refused(desired, status);
}

bool IsOutdatedJob(const kube::Json& job, const kube::Json& wanted) {
  return kube::AnnotationOf(job, resources::kJobStampAnnotation) !=
         kube::AnnotationOf(wanted, resources::kJobStampAnnotation);
}

Outcome DeleteJob(Scope& scope, const kube::Json& job) {
  const absl::Status status = DeleteObject(scope, kube::kJob, job);
  return status.ok() ? Done() : ApiError(status);
}

Outcome CheckStore(Scope& scope, const api::BackupStore& store, const std::string& field) {
  Outcome worst = CheckSecret(scope, store.credentials_secret, field, CredentialKeys(store));
  KeepWorse(CheckSecret(scope, store.ca_secret, field, {"ca.crt"}), &worst);
  if (!worst.done() || store.claim.empty()) return worst;
  const absl::Status status =
      scope.api.Get(kube::kVolumeClaim, scope.cluster.ns, store.claim).status();
  if (!absl::IsNotFound(status)) return status.ok() ? Done() : ApiError(status);
  return Fail("ClaimMissing", fmt::format("{}: there is no PVC {}", field, store.claim));
}

int64_t SecondsAt(const kube::Json& object, const char* pointer) {
  absl::Time time;
  const bool parsed =
      absl::ParseTime(absl::RFC3339_full, kube::TextAt(object, pointer), &time, nullptr);
  const bool finite = time > absl::UnixEpoch() && time < absl::InfiniteFuture();
  return parsed && finite ? absl::ToUnixSeconds(time) : 0;
}

}  // namespace kdb::tasks
