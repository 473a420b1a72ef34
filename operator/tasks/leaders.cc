// Spreads the leaders of shard groups over the nodes. A leader moves only to a node with at least
// two leaders fewer. That lowers the sum of the squared counts, so the transfers come to an end.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>

#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

constexpr std::chrono::seconds kBetweenTransfers{30};

// Empty: it has none.
std::string NodeOf(const Scope& scope, const Server& server) {
  const kube::Object pod = scope.PodOf(server);
  return pod == nullptr ? "" : kube::TextAt(*pod, "/spec/nodeName");
}

bool CanTakeOver(const Scope& scope, const Server& leader, const Server& server) {
  if (!scope.IsWell(server) || !server.status->trouble().empty()) return false;
  const uint64_t id = server.status->member_id();
  const auto& cordons = scope.FindGroup(server.gid)->cordons();
  const auto& members = leader.status->progress();
  return std::none_of(cordons.begin(), cordons.end(),
                      [&](const catalog::Cordon& cordon) { return cordon.member() == id; }) &&
         std::any_of(members.begin(), members.end(), [&](const shardpb::MemberStatus& member) {
           return member.id() == id && !member.learner() && member.sickness().empty() &&
                  !member.yielded();
         });
}

// The server whose leadership would even the counts out most; null: there is none.
const Server* BestNewLeader(const Scope& scope) {
  std::vector<const Server*> leaders;
  std::map<std::string, int> counts;
  for (const Server& server : scope.servers) {
    if (!scope.roster.core.contains(server.gid) || !server.Leads()) continue;
    leaders.push_back(&server);
    ++counts[NodeOf(scope, server)];
  }
  const Server* best = nullptr;
  int widest = 1;
  for (const Server* leader : leaders) {
    for (const Server* server : scope.Group(leader->gid)) {
      const int gap = counts[NodeOf(scope, *leader)] - counts[NodeOf(scope, *server)];
      if (gap <= widest || !CanTakeOver(scope, *leader, *server)) continue;
      best = server;
      widest = gap;
    }
  }
  return best;
}

}  // namespace

Outcome BalanceLeaders(Scope& scope) {
  if (!scope.cluster.balance_leaders) return Done();
  if (scope.now - scope.memory.last_transfer < kBetweenTransfers) return Done();
  if (scope.activities.Blocker(Activity::kLeaderBalancing) != nullptr) return Done();
  const Server* target = BestNewLeader(scope);
  if (target == nullptr) return Done();
  scope.memory.last_transfer = scope.now;
  absl::Status status = scope.database.TransferLeader(target->gid, target->status->member_id());
  if (!status.ok()) return Retry("BalancingLeaders", status);
  return Wait(
      "BalancingLeaders",
      fmt::format("{} on node {} is taking over as leader", target->pod, NodeOf(scope, *target)),
      OnPod(target->pod));
}

}  // namespace kdb::tasks
