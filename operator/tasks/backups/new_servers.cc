#include "operator/tasks/backups/new_servers.h"

#include <fmt/format.h>

namespace kdb::tasks {

Outcome AwaitEmptyServers(const Scope& scope, const Outcome& refusal) {
  for (const kube::Object& claim : scope.ObjectsOf(kube::kVolumeClaim, scope.roster.chosen)) {
    // No server starts on such a claim, so none can say that it has data.
    if (IsAbandoned(*claim)) return refusal;
  }
  Outcome worst;
  for (const Server& server : scope.servers) {
    if (server.status && !server.status->cluster_id().empty()) return refusal;
    if (server.status || !scope.IsCore(server.gid)) continue;
    KeepWorse(Wait("WaitingForPods", fmt::format("{} does not answer yet", server.pod),
                   OnPod(server.pod)),
              &worst);
  }
  return worst;
}

}  // namespace kdb::tasks
