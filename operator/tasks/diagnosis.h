// Quotes what Kubernetes knows about an object that makes no progress. These list Events, so call
// them only for objects that are late.
#pragma once

#include <optional>
#include <string>

#include "operator/tasks/pods.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Returns ProblemOf, or else the newest Warning of a pod that has had a minute to start.
std::optional<Problem> DiagnosePod(const Scope& scope, const kube::Json& pod);

// No pod restarts while its claim is being deleted, so a corrected spec does not reach it. Returns
// what to append to such a pod's problem, or an empty string.
std::string AdviceForHeldPod(const Scope& scope, const kube::Json& pod);

// Returns what to append to the problem of a pod that spec.placement may keep from a node.
std::string AdviceOnPlacement(const Scope& scope, const kube::Json& pod);
// Returns what to append to the problem of a placeholder whose PVC or volume is refused.
std::string TroubleOfEphemeralClaim(const Scope& scope, const kube::Json& pod);

// Names the pods that hold up the wait, each with its reason. Empty: none does.
std::string Diagnose(const Scope& scope, const Awaited& awaited);

// A pod of the cluster pulls its image, or its server replays a log.
bool AnyPodIsStarting(const Scope& scope);

}  // namespace kdb::tasks
