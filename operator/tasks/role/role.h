// Tells a standby and a demoted cluster from a primary. The catalog decides, and the last status
// stands in while meta does not answer.
#pragma once

#include <cstdint>
#include <string>

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Sets `stands_by` and `demoted` of the scope. Meta must have been asked.
void FindRole(Scope& scope);
// The cluster was a standby, and is an ordinary cluster now.
bool IsPromoted(const Scope& scope);

// The volumes have the data of an ordinary cluster, although the spec asks for a standby.
bool HasOtherData(const Scope& scope);
Outcome RefuseStandby(const Scope& scope);

// Returns the newest recovery point that all groups of the standby have, as Unix time; 0: none.
int64_t StandbySeconds(const Scope& scope);
// Returns the replayer's problem with the spec's fields in the place of flags; empty: none.
std::string ReplayerProblem(const Scope& scope);

// The status records a request before the operator sends that request to meta.
// True while the spec's promotion is requested, or must still be withdrawn.
bool DeclaresPromotion(const Scope& scope);
// Returns status.declaredDemotion, or null.
kube::Json DeclaredDemotion(const Scope& scope);

// Says why spec.standby.promote does nothing; empty: it counts, or is not set.
std::string IgnoredPromotion(const Scope& scope);
// The same for spec.demote.
std::string IgnoredDemotion(const Scope& scope);

}  // namespace kdb::tasks
