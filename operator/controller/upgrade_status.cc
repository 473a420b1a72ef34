#include "operator/controller/upgrade_status.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <string_view>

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

shard::FeatureVersions ReleaseOfMetaLeader(const tasks::Scope& scope) {
  return shard::ReleaseAtMeta(scope.moves ? scope.moves->upgrade().target_level() : 0);
}

// The newest release that a server runs, as far as the servers answer.
shard::FeatureVersions ReleaseOfServers(const tasks::Scope& scope) {
  shard::FeatureVersions newest = ReleaseOfMetaLeader(scope);
  for (const tasks::Server& server : scope.servers) {
    if (!server.status) continue;
    newest = shard::Newer(newest, shard::ReleaseAt(server.gid, server.status->known_apply_level()));
  }
  return newest;
}

kube::Json OpenUpgrade(const tasks::Scope& scope, metapb::UpgradeStatus::State state,
                       const std::string& text) {
  const std::string_view release = scope.versions.release;
  return {{"finalized", false},
          {"rollbackPossible", true},
          {"rollbackTo", release},
          {"waitsFor", NameOfWait(state)},
          {"message", fmt::format("a rollback to {} is possible: {}", release, text)}};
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
  kube::Json json = OpenUpgrade(scope, upgrade.state(), text);
  if (upgrade.state() == metapb::UpgradeStatus::DELAY) {
    json["finalizesAt"] = FinalizationTime(scope, upgrade.left_ms());
  }
  return json;
}

// The upgrade to the floor's release comes first. The operator cannot tell how far it can go back.
kube::Json UpgradeToFloor(const tasks::Scope& scope) {
  kube::Json json{{"finalized", false},
                  {"waitsFor", NameOfWait(metapb::UpgradeStatus::CHECKING)},
                  {"message", scope.floor.message}};
  if (!scope.moves) return json;
  const metapb::UpgradeStatus& upgrade = scope.moves->upgrade();
  if (!shard::Supports(0, upgrade.target_level(), shard::kFloor)) {
    json["waitsFor"] = NameOfWait(metapb::UpgradeStatus::OLD_SERVER);
    return json;
  }
  json["waitsFor"] = NameOfWait(upgrade.state());
  json["message"] = fmt::format("{}; {}", upgrade.text(), scope.floor.message);
  if (upgrade.state() == metapb::UpgradeStatus::DELAY) {
    json["finalizesAt"] = FinalizationTime(scope, upgrade.left_ms());
  }
  return json;
}

// Whether a silent server may be the only upgraded one, as when the new image fails to start.
bool MayHideNewerServer(const tasks::Scope& scope, const shard::FeatureVersions& data) {
  const kube::Json& before = scope.cluster.status;
  const bool has_just_risen = kube::At<uint32_t>(before, "/featureVersion", 0) != data.groups;
  if (shard::IsFinalized(data.meta) || has_just_risen) return false;
  const bool one_is_silent =
      !scope.moves || std::ranges::any_of(scope.servers, [](const tasks::Server& server) {
        return !server.status;
      });
  const bool was_open = !kube::At<bool>(before, "/upgrade/finalized", true);
  const bool image_changes = !scope.working_image.empty() && scope.image != scope.working_image;
  return one_is_silent && (was_open || image_changes);
}

}  // namespace

kube::Json UpgradeJson(const tasks::Scope& scope) {
  if (!scope.floor.done()) return UpgradeToFloor(scope);
  const shard::FeatureVersions& data = scope.versions;
  if (data.release.empty()) return nullptr;
  // The status is about the release that the servers run, which may be older than the operator.
  const shard::FeatureVersions servers = ReleaseOfServers(scope);
  const bool servers_agree = data.meta >= servers.meta;
  if (servers_agree && !MayHideNewerServer(scope, data)) return FinalizedUpgrade(scope);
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
  if (servers_agree)
    return OpenUpgrade(scope, metapb::UpgradeStatus::SERVER_DOWN,
                       "a server that may run a newer release does not answer");
  if (ReleaseOfMetaLeader(scope).meta < servers.meta) {
    return OpenUpgrade(scope, metapb::UpgradeStatus::OLD_SERVER,
                       "meta's leader runs an older release");
  }
  return scope.moves->has_upgrade() ? ReportedUpgrade(scope, scope.moves->upgrade()) : nullptr;
}

}  // namespace kdb::controller
