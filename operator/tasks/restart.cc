// A StatefulSet's pods keep the template that they were made from until they are deleted.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "operator/tasks/objects.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/rollouts.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

using std::chrono::milliseconds;

// Long enough to hand over and to stop; it ends by itself.
constexpr milliseconds kCordon{60'000};

// The server's pod if it runs an old template and nobody has deleted it yet; else null.
kube::Object OutdatedPod(const Scope& scope, const Server& server) {
  kube::Object pod = scope.PodOf(server);
  const bool outdated = pod != nullptr && RunsOldTemplate(scope, server.gid, *pod) &&
                        kube::TextAt(*pod, "/metadata/deletionTimestamp").empty();
  return outdated ? pod : nullptr;
}

Outcome DeletePod(Scope& scope, const Server& server) {
  const kube::Object pod = OutdatedPod(scope, server);
  absl::Status status = pod == nullptr ? absl::OkStatus() : DeleteObject(scope, kube::kPod, *pod);
  if (!status.ok()) return Retry("Restarting", status);
  return Wait("Restarting", fmt::format("{} restarts with its new template", server.pod));
}

// Leadership moves first, so that no client waits for an election.
Outcome Restart(Scope& scope, const Server& server) {
  if (!server.Leads() || scope.Group(server.gid).size() == 1) return DeletePod(scope, server);
  absl::Status status = scope.database.Cordon(server.gid, server.status->member_id(), kCordon);
  if (!status.ok()) return Retry("Restarting", status);
  return Wait("Restarting",
              fmt::format("{} hands its leadership over before it restarts", server.pod));
}

}  // namespace

Outcome RenewStuckPods(Scope& scope) {
  for (const Server& server : scope.servers) {
    const kube::Object pod = OutdatedPod(scope, server);
    if (pod == nullptr || !ProblemOf(*pod)) continue;
    Outcome outcome = DeletePod(scope, server);
    if (outcome.kind == Outcome::Kind::kRetry) return outcome;
  }
  return Done();
}

// Groups that have not joined are left out: they may never get their pods.
Outcome RestartServers(Scope& scope) {
  std::vector<const Server*> outdated;
  for (const Server& server : scope.servers) {
    if (scope.IsCore(server.gid) && OutdatedPod(scope, server) != nullptr)
      outdated.push_back(&server);
  }
  if (outdated.empty()) return Done();
  for (const Server& server : scope.servers) {
    if (!scope.IsCore(server.gid) || scope.IsWell(server)) continue;
    return Wait(
        "Restarting",
        fmt::format("{} servers run an older template; the next one restarts when {} is ready",
                    outdated.size(), server.pod));
  }
  // Meta last, and of each group the leader.
  std::stable_sort(outdated.begin(), outdated.end(), [](const Server* a, const Server* b) {
    return std::pair(a->gid == 0, a->Leads()) < std::pair(b->gid == 0, b->Leads());
  });
  return Restart(scope, *outdated.front());
}

}  // namespace kdb::tasks
