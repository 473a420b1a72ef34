#include "operator/controller/rescue/rescue_status.h"

#include <fmt/format.h>

#include <vector>

#include "operator/tasks/no_majority.h"
#include "pkg/rescue/report.h"

namespace kdb::controller {
namespace {

kube::Json RescueRecord(const catalog::Rescue& record) {
  kube::Json json{{"groups", kube::Json::array()}};
  for (const catalog::LostGroup& group : record.groups()) json["groups"].push_back(group.gid());
  if (record.move() == 0) return json;
  json["slotsLeft"] = record.left_size();
  json["report"] = rescue::FormatRescue(record);
  if (const int64_t time_ms = rescue::WholeUntil(record); time_ms != 0) {
    json["wholeUntil"] = rescue::FormatTime(time_ms);
  }
  return json;
}

std::vector<std::string> KeptClaims(const tasks::Scope& scope) {
  std::vector<std::string> names;
  for (const kube::Object& claim :
       scope.ObjectsOf(kube::kVolumeClaim, tasks::RescuedGroups(*scope.catalog))) {
    if (!kube::IsDeleting(*claim)) names.push_back(kube::NameOf(*claim));
  }
  return names;
}

}  // namespace

kube::Json OutageStatus(const tasks::Scope& scope) {
  const tasks::Outage& outage = scope.outage;
  if (!outage.known) return kube::PartAt(scope.cluster.status, "/outage");
  if (outage.groups.empty()) return {};
  kube::Json json{{"groups", tasks::LostGroupsJson(outage)}};
  if (const tasks::Gids shards = outage.Shards();
      !shards.empty() && !outage.is_provisional && !scope.stands_by) {
    json["token"] = tasks::RescueToken(scope.cluster_id, outage, shards);
    json["command"] = tasks::AcceptCommand(scope);
  }
  return json;
}

kube::Json RescueStatus(const tasks::Scope& scope) {
  // Only the catalog of meta's leader never goes back to an earlier state.
  if (!scope.catalog || !scope.moves) return kube::PartAt(scope.cluster.status, "/rescue");
  const catalog::Catalog& catalog = *scope.catalog;
  kube::Json json;
  if (catalog.has_rescue()) {
    json = RescueRecord(catalog.rescue());
  } else if (!scope.outage.accepted.empty()) {
    json["groups"] = scope.outage.accepted;
  } else if (!catalog.rescues().empty()) {
    json = RescueRecord(*catalog.rescues().rbegin());
    json["ended"] = rescue::FormatTime(catalog.rescues().rbegin()->ended_ms());
  }
  if (const auto claims = KeptClaims(scope); !claims.empty()) json["keptClaims"] = claims;
  if (!scope.outage.ignored.empty()) json["ignored"] = scope.outage.ignored;
  return json;
}

std::string RescueSummary(const kube::Json& rescue) {
  std::string text = kube::TextAt(rescue, "/report");
  std::vector<std::string> claims;
  for (const kube::Json& claim : kube::PartAt(rescue, "/keptClaims")) {
    claims.push_back(kube::TextAt(claim, ""));
  }
  if (claims.empty()) return text;
  return fmt::format("{}These PVCs are kept until you delete them: {}", text,
                     fmt::join(claims, ", "));
}

}  // namespace kdb::controller
