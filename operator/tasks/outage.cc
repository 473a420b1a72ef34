#include "operator/tasks/outage.h"

#include <fmt/format.h>

#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "operator/tasks/jobs.h"
#include "pkg/shard/cluster_role.h"
#include "pkg/shard/rescues.h"

namespace kdb::tasks {
namespace {

// Returns an empty string if the token fits.
std::string WhyIgnored(const api::Rescue& rescue, const std::string& cluster_id,
                       const catalog::Catalog& catalog, const Outage& outage) {
  if (shard::IsStandby(catalog)) return "a standby has no quorum-loss recovery";
  if (!rescue.token.starts_with(cluster_id + "-g"))
    return "its token does not belong to this cluster";
  const Gids lost = outage.Shards();
  for (const uint64_t gid : rescue.groups) {
    if (lost.contains(gid)) continue;
    return shard::IsAbandoned(catalog, gid)
               ? fmt::format("the quorum-loss recovery of group {} has ended", gid)
               : fmt::format("group {} has not lost its majority", gid);
  }
  if (api::WithoutTimes(rescue.token) !=
      api::WithoutTimes(RescueToken(cluster_id, outage, rescue.groups))) {
    return "its token is for an earlier outage, or for other groups";
  }
  for (const uint64_t gid : lost) {
    if (rescue.groups.contains(gid) || !outage.IsAbandoned(gid)) continue;
    return fmt::format("it leaves out group {}, which is abandoned", gid);
  }
  return "";
}

// Takes the part of a token after the cluster's id. A time that cannot be read accepts no copy.
std::map<uint64_t, int64_t> TimesIn(const std::string& groups) {
  std::map<uint64_t, int64_t> times;
  for (const absl::string_view group : absl::StrSplit(groups, "-g", absl::SkipEmpty())) {
    const std::vector<std::string> numbers = absl::StrSplit(group, absl::ByAnyChar("tw"));
    uint64_t gid = 0;
    if (numbers.size() < 3 || !absl::SimpleAtoi(numbers[0], &gid)) continue;
    if (!absl::SimpleAtoi(numbers[2], &times[gid])) times[gid] = INT64_MAX;
  }
  return times;
}

}  // namespace

Gids Outage::Shards() const {
  Gids gids;
  for (const auto& [gid, group] : groups) {
    if (gid != 0) gids.insert(gid);
  }
  return gids;
}

std::string RescueToken(const std::string& cluster_id, const Outage& outage, const Gids& gids) {
  std::string token = cluster_id;
  for (const uint64_t gid : gids) {
    const LostGroup& group = outage.groups.at(gid);
    token += fmt::format("-g{}t{}", gid, group.term);
    if (!group.whole_until.empty()) token += fmt::format("w{}", SecondsIn(group.whole_until));
  }
  return token;
}

int64_t SecondsIn(const std::string& time) { return SecondsAt(time, ""); }

void JudgeRescue(const api::Rescue& rescue, const std::string& cluster_id,
                 const catalog::Catalog& catalog, Outage* outage) {
  if (rescue.token.empty()) return;
  const std::string why = WhyIgnored(rescue, cluster_id, catalog, *outage);
  if (why.empty()) {
    outage->accepted = rescue.groups;
    outage->accepted_until_s = TimesIn(rescue.token.substr(cluster_id.size()));
  } else {
    outage->ignored = "spec.rescue is ignored: " + why;
  }
}

std::string RescuePatch(const api::Cluster& cluster, const kube::Json& fields) {
  kube::Json patch;
  patch["spec"]["rescue"] = fields;
  return fmt::format("kubectl -n {} patch kdb {} --type=merge -p '{}'", cluster.ns, cluster.name,
                     patch.dump());
}

kube::Json LostGroupsJson(const Outage& outage) {
  kube::Json groups = kube::Json::array();
  for (const auto& [gid, group] : outage.groups) {
    kube::Json json{{"gid", gid},
                    {"term", group.term},
                    {"forGood", group.for_good},
                    {"abandoned", group.abandoned},
                    {"causes", group.causes}};
    if (!group.copy.empty()) json["bestCopy"] = group.copy;
    if (!group.whole_until.empty()) json["wholeUntil"] = group.whole_until;
    if (!group.best_seen.empty()) {
      json["bestSeen"] = {{"copy", group.best_seen}, {"wholeUntil", group.best_seen_until}};
    }
    groups.push_back(std::move(json));
  }
  return groups;
}

std::map<uint64_t, LostGroup> ParseLostGroups(const kube::Json& groups) {
  std::map<uint64_t, LostGroup> lost;
  for (const kube::Json& json : groups) {
    lost[kube::At<uint64_t>(json, "/gid", 0)] = {
        .term = kube::At<uint64_t>(json, "/term", 0),
        .for_good = kube::At<bool>(json, "/forGood", false),
        .abandoned = kube::At<bool>(json, "/abandoned", false),
        .causes = kube::TextAt(json, "/causes"),
        .copy = kube::TextAt(json, "/bestCopy"),
        .whole_until = kube::TextAt(json, "/wholeUntil"),
        .best_seen = kube::TextAt(json, "/bestSeen/copy"),
        .best_seen_until = kube::TextAt(json, "/bestSeen/wholeUntil")};
  }
  return lost;
}

std::string GroupsText(const Gids& gids) {
  return fmt::format("group{} {}", gids.size() == 1 ? "" : "s", fmt::join(gids, ", "));
}

}  // namespace kdb::tasks
