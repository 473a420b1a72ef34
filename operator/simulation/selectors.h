// Kubernetes' selectors of pods and nodes. The operator has its own code for these, so that a
// mistake in either one shows.
#pragma once

#include "operator/kube/api.h"

namespace kdb::simulation {

// A null selector selects nothing, and an empty selector everything.
bool Selects(const kube::Json& selector, const kube::Json& object);
// `term` is an affinity term or a spread constraint of the pod `owner`.
bool TermSelects(const kube::Json& term, const kube::Json& owner, const kube::Json& pod);
// Applies the pod's nodeSelector and required node affinity.
bool AcceptsNode(const kube::Json& pod, const kube::Json& node);
// Applies the node affinity of a PersistentVolume.
bool ReachesNode(const kube::Json& volume, const kube::Json& node);

}  // namespace kdb::simulation
