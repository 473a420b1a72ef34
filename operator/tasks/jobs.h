// Starts the Jobs that run kdb-backup, and reads their results.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "operator/resources/objects.h"
#include "operator/tasks/outcome.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

struct JobState {
  enum class Phase { kPending, kRunning, kSucceeded, kFailed };

  Phase phase = Phase::kPending;
  int64_t finished_s = 0;    // Unix time
  kube::Json report = {};    // of `kdb-backup --report`; null if no pod that succeeded is left
  std::string trouble = {};  // why it failed, or its last attempt did, or its pod cannot start
  std::set<std::string> flags = {};  // that kdb-backup has named in its last error
  int evictions = 0;                 // by a kubelet that ran short of something

  bool Finished() const { return phase == Phase::kSucceeded || phase == Phase::kFailed; }
};

JobState StateOfJob(const Scope& scope, const kube::Json& job);
// Says why kdb-backup has ended in this pod, with the spec's fields in the place of flags.
std::string ErrorOfPod(const kube::Json& pod);

// Replaces the flags in a message of this verb of kdb-backup by the fields that set them.
std::string WithFieldNames(const std::string& message, const std::string& verb);

// The cluster's Jobs or pods that run this verb of kdb-backup.
std::vector<kube::Object> BackupObjects(const Scope& scope, const kube::Kind& kind,
                                        const std::string& verb);

// Creates the object. Is done also if the cluster has it already.
Outcome CreateOnce(Scope& scope, const resources::Desired& desired);
// A Job's template cannot change. This is true if `wanted`, a Job or a CronJob's template, differs.
bool IsOutdatedJob(const kube::Json& job, const kube::Json& wanted);
// Deletes its pods, too.
Outcome DeleteJob(Scope& scope, const kube::Json& job);

// Fails if the Secret or one of its keys is missing. An empty name needs none.
Outcome CheckSecret(Scope& scope, const std::string& name, const std::string& field,
                    const std::vector<std::string>& keys);
// Fails if a Secret or the claim of the store is missing: a pod would wait for it without a word.
// `field` is the store's place in the spec.
Outcome CheckStore(Scope& scope, const api::BackupStore& store, const std::string& field);

// Reads an RFC 3339 time as Unix time; 0: there is none.
int64_t SecondsAt(const kube::Json& object, const char* pointer);

}  // namespace kdb::tasks
