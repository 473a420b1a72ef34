#include "operator/tasks/hibernation.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "operator/tasks/jobs.h"
#include "operator/tasks/nodes.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

// A pod on a lost node stays Terminating for good, so it does not count.
kube::Object AnyThatRuns(const Scope& scope, const std::vector<kube::Object>& pods) {
  const auto found = std::ranges::find_if(pods, [&](const kube::Object& pod) {
    return kube::TextAt(*pod, "/status/phase") == "Running" && !AbsenceOfNode(scope, *pod);
  });
  return found == pods.end() ? nullptr : *found;
}

Outcome CheckClaimStays(const Scope& scope, const Server& server) {
  const kube::Object pod = scope.PodOf(server);
  if (pod == nullptr || kube::IsDeleting(*pod)) return Done();
  const absl::StatusOr<bool> deleted = ClaimIsBeingDeleted(scope, server);
  if (!deleted.ok()) return ApiError(deleted.status());
  if (!*deleted) return Done();
  return Fail("ClaimDeleted",
              fmt::format("the PVC of {} is being deleted, so stopping the pod would delete its "
                          "data: set spec.hibernate to false until the member is replaced",
                          server.pod));
}

}  // namespace

kube::Object ServingProxy(const Scope& scope) { return AnyThatRuns(scope, scope.ProxyPods()); }

Outcome MayStopServers(const Scope& scope) {
  for (const Server& server : scope.servers) {
    if (Outcome outcome = CheckClaimStays(scope, server); !outcome.done()) return outcome;
  }
  if (const kube::Object proxy = ServingProxy(scope)) {
    return Wait("Hibernating", "stopping the proxies", OnPod(kube::NameOf(*proxy)));
  }
  // It ends within its grace period, also if the store does not answer.
  if (const auto archive = AnyThatRuns(scope, BackupObjects(scope, kube::kPod, "archive"))) {
    return Wait("Hibernating", "waiting for the archiver to upload the last writes",
                OnPod(kube::NameOf(*archive)));
  }
  return Done();
}

Outcome Hibernate(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (!cluster.hibernate) return Done();
  for (const kube::Object& pod : scope.store.Of(kube::kPod, cluster.ns, cluster.name)) {
    if (HasEnded(*pod)) continue;
    const std::string name = kube::NameOf(*pod);
    const std::optional<Absence> absence = AbsenceOfNode(scope, *pod);
    if (!absence || !cluster.replacement_delay)
      return Wait("Hibernating", name + " is stopping", OnPod(name));
    const int64_t due_millis = absence->since_millis + cluster.replacement_delay->count();
    return Wait("Hibernating",
                fmt::format("{}; unless that changes, the pod {} is deleted after "
                            "spec.replacementDelay, and its volume stays",
                            absence->what, name),
                {.kind = kube::kPod, .name = name, .due_millis = due_millis});
  }
  return Done();
}

}  // namespace kdb::tasks
