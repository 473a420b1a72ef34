#include "operator/controller/upgrade_status.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <string>

#include "operator/controller/time_text.h"
#include "operator/resources/names.h"
#include "operator/tasks/jobs.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::controller {
namespace {

// Each pass computes a slightly different time, which must not cause a write.
constexpr int64_t kFinalizationSlackMillis = 30'000;

const char* NameOfWait(metapb::UpgradeStatus::State state) {
  switch (state) {
    case metapb::UpgradeStatus::OLD_SERVER:
      return "OldServer";
    case metapb::UpgradeStatus::SERVER_DOWN:
      return "ServerDown";
    case metapb::UpgradeStatus::OLD_PROXY:
      return "OldProxy";
    case metapb::UpgradeStatus::DELAY:
      return "Delay";
    case metapb::UpgradeStatus::MANUAL:
      return "Manual";
    default:
      return "Checking";
  }
}

kube::Json OpenUpgrade(metapb::UpgradeStatus::State state, const std::string& text) {
  return {{"finalized", false},
          {"rollbackPossible", true},
          {"waitsFor", NameOfWait(state)},
          {"message", fmt::format("a rollback to {} is possible: {}",
                                  shard::kBeforeFinalization.release, text)}};
}

kube::Json FinalizedUpgrade(const tasks::Scope& scope) {
  std::string message = fmt::format("the data needs release {} or later", scope.versions.release);
  if (scope.moves && scope.moves->upgrade().state() == metapb::UpgradeStatus::FINALIZED &&
      !scope.moves->upgrade().text().empty()) {
    message += "; " + scope.moves->upgrade().text();
  }
  return {{"finalized", true}, {"rollbackPossible", false}, {"message", message}};
}

std::string FinalizationTime(const tasks::Scope& scope, uint64_t left_ms) {
  const int64_t due = scope.wall_millis + static_cast<int64_t>(left_ms);
  const int64_t shown = tasks::SecondsAt(scope.cluster.status, "/upgrade/finalizesAt") * 1000;
  return Timestamp(std::abs(due - shown) <= kFinalizationSlackMillis ? shown : due);
}

kube::Json ReportedUpgrade(const tasks::Scope& scope, const metapb::UpgradeStatus& upgrade) {
  std::string text = upgrade.text();
  if (upgrade.state() == metapb::UpgradeStatus::MANUAL) {
    text +=
        fmt::format(". To finalize, run `kubectl -n {} exec {} -- kdbctl upgrade finalize --yes`",
                    scope.cluster.ns, resources::PodName(scope.cluster, 0, 0));
  }
  kube::Json json = OpenUpgrade(upgrade.state(), text);
  if (upgrade.state() == metapb::UpgradeStatus::DELAY) {
    json["finalizesAt"] = FinalizationTime(scope, upgrade.left_ms());
  }
  return json;
}

}  // namespace

kube::Json UpgradeJson(const tasks::Scope& scope) {
  if (shard::IsFinalized(scope.versions.meta)) return FinalizedUpgrade(scope);
  // A new cluster is below its first feature version for a moment.
  if (scope.roster.founding) return nullptr;
  if (!scope.moves) {
    if (!scope.cluster.status.contains("upgrade")) return nullptr;
    // A leader that the operator cannot reach may finalize, so rollbackPossible is left out.
    return {{"finalized", false},
            {"waitsFor", NameOfWait(metapb::UpgradeStatus::CHECKING)},
            {"message", fmt::format("a rollback was possible before {}",
                                    scope.cluster.hibernate ? "the cluster hibernated"
                                                            : "meta's leader stopped answering")}};
  }
  if (scope.moves->has_upgrade()) return ReportedUpgrade(scope, scope.moves->upgrade());
  const bool has_begun = std::ranges::any_of(scope.servers, [](const tasks::Server& server) {
    return server.status && server.status->known_apply_level() > 0;
  });
  if (!has_begun) return nullptr;
  return OpenUpgrade(metapb::UpgradeStatus::OLD_SERVER, "meta's leader runs an older release");
}

}  // namespace kdb::controller
