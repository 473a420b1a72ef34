#include "operator/simulation/status_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "operator/simulation/checks.h"
#include "operator/simulation/controllers.h"
#include "operator/simulation/pods.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/roster.h"

namespace kdb::simulation {
namespace {

constexpr int64_t kJobStartSeconds = 400;

bool OnePlaceHasMost(const World& world, uint64_t gid) {
  const catalog::Group* group = world.servers.Find(gid);
  if (group == nullptr) return false;
  const bool by_zone = kube::TextAt(world.Cluster(), "/spec/placement") == "Zones";
  std::map<std::string, int> counts;
  return std::ranges::any_of(group->members(), [&](const catalog::Member& member) {
    const Json* pod = world.Find(kube::kPod, PodOfMember(member));
    if (pod == nullptr || !world.servers.Runs(member) || !tasks::IsReady(*pod)) return false;
    const Json* node = world.Find(kube::kNode, NodeOfPod(*pod));
    return node != nullptr && 2 * ++counts[kube::LabelOf(*node, by_zone ? kZoneKey : kHostKey)] >
                                  group->members_size();
  });
}

bool DoesNotStart(const World& world, const Json& job) {
  if (!kube::NameOf(job).starts_with("my-backup") || job.contains("status")) return false;
  const auto has_started = [&](const Json* pod) {
    const std::string phase = kube::TextAt(*pod, "/status/phase");
    return kube::NameOf(*pod).starts_with(kube::NameOf(job) + "-") &&
           (phase == "Running" || phase == "Succeeded");
  };
  const int64_t age_s =
      world.WallMillis() / 1000 - tasks::SecondsAt(job, "/metadata/creationTimestamp");
  return age_s > kJobStartSeconds && std::ranges::none_of(world.All(kube::kPod), has_started);
}

}  // namespace

void StatusChecks::BeforePass() {
  std::set<Fault> faults = Faults();
  if (!world_.stale_kinds.empty()) {
    std::erase_if(faults, [this](const Fault& fault) { return !lasting_.contains(fault); });
  }
  lasting_ = std::move(faults);
}

void StatusChecks::AfterPass() {
  for (const Fault& fault : Faults()) {
    const bool visible = world_.stale_kinds.empty() || lasting_.contains(fault);
    if (visible && IsClaimed(fault.first)) world_.Violate(fault.second);
  }
}

std::set<StatusChecks::Fault> StatusChecks::Faults() const {
  std::set<Fault> faults;
  const auto has_ended = [](const Json* pod) { return tasks::HasEnded(*pod); };
  if (!std::ranges::all_of(world_.All(kube::kPod), has_ended)) {
    faults.emplace(Claim::kHibernated, "Hibernated, with pods");
  }
  tasks::Gids gids = tasks::SlotOwners(world_.servers.catalog);
  gids.insert(0);
  // A paused operator does not compare the spec.
  const bool paused = kube::At<bool>(world_.Cluster(), "/spec/paused", false);
  for (const uint64_t gid : gids) {
    if (const std::string fault = paused ? "" : FaultOfGroup(world_, gid); !fault.empty()) {
      faults.emplace(Claim::kHealthy, fmt::format("Healthy, despite group {}: {}", gid, fault));
    }
    if (OnePlaceHasMost(world_, gid)) {
      faults.emplace(Claim::kFaultTolerant,
                     fmt::format("FaultTolerant, although one place has most of group {}", gid));
    }
  }
  for (const Json* job : world_.All(kube::kJob)) {
    if (!DoesNotStart(world_, *job)) continue;
    faults.emplace(Claim::kBackupHealthy,
                   "BackupHealthy, although a Job does not start: " + kube::NameOf(*job));
  }
  return faults;
}

bool StatusChecks::IsClaimed(Claim claim) const {
  const auto says = [this](const char* type, const char* field, std::string_view text) {
    return kube::TextAt(kube::ConditionOf(world_.Cluster(), type), field) == text;
  };
  switch (claim) {
    case Claim::kHibernated:
      return says("Ready", "/reason", "Hibernated");
    case Claim::kHealthy:
      return says("Ready", "/reason", "Healthy");
    case Claim::kFaultTolerant:
      return says("FaultTolerant", "/status", "True");
    case Claim::kBackupHealthy:
      return says("BackupHealthy", "/status", "True");
  }
  return false;
}

}  // namespace kdb::simulation
