// Chooses the pod template of a group's StatefulSet. Kubernetes makes every new pod from that
// template, so the StatefulSet keeps the previous one until the group's last restart. The spec's
// template is in place only while one chosen pod, the canary, is made again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "operator/resources/spread.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Applies the objects of a group's servers. It restores the previous template once the canary's
// successor exists, or if the canary's pod stays.
Outcome ApplyGroup(Scope& scope, uint64_t gid);
// Gives the spec's template, and `spread` if set, to the server's next pod. Call it right before
// the pod or its PVC is deleted. If Kubernetes sees the deletion first, the pod returns with the
// previous template, which only costs another restart.
Outcome MakeCanary(Scope& scope, const Server& server,
                   const std::optional<resources::Spread>& spread = {});

// Returns the template that the StatefulSet has between two canaries.
kube::Json RestingTemplate(const kube::Json& set);
// The StatefulSet still waits to make a canary's successor.
bool HasCanary(const Scope& scope, uint64_t gid);
// Returns the pod stamp of the previous template, while lost pods of the group return with it.
std::optional<std::string> PreviousStamp(const Scope& scope, uint64_t gid);
// Returns the spread that lost pods of the group get.
resources::Spread PresentSpread(const Scope& scope, uint64_t gid);

// The server's pod is being replaced, and its node is there to do that.
bool IsRestarting(const Scope& scope, const Server& server);

// Some server of the component, in any group, fails with the new template, and none works with it.
bool NewTemplateIsInDoubt(const Scope& scope, const std::string& component);

}  // namespace kdb::tasks
