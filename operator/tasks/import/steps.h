// Passes spec.import.step to kdb-backup. The kubelet copies a word from the pod's annotation into a
// file, and kdb-backup acts once on each change of that file. All functions need spec.import.
#pragma once

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// The pod's word starts or ends a cutover.
bool HasCutoverStarted(const kube::Json& pod);
// Adds to `status`, which has the phase, what became of the step. `before` is the last status of
// this import. `pod` may be null.
void DescribeStep(const Scope& scope, const kube::Json& before, const kube::Object& pod,
                  kube::Json* status);
// Sets or withdraws the pod's word, according to scope.import_status.
Outcome PassStepOn(Scope& scope, const kube::Json& pod);

}  // namespace kdb::tasks
