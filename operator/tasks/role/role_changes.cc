// Passes spec.standby.promote and spec.demote on to meta. Each names its own cluster's id, so old
// values do nothing in a new cluster.
#include <fmt/format.h>

#include <string>

#include "operator/tasks/role/role.h"
#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

std::string NamesOtherCluster(const Scope& scope, const char* field, const std::string& id) {
  if (scope.cluster_id.empty() || id == scope.cluster_id) return "";
  return fmt::format("{} is ignored: its clusterID is {}, but this is cluster {}", field, id,
                     scope.cluster_id);
}

// Returns a step with the promotion NONE if the spec asks for none.
catalog::RoleStep::Promote WantedPromotion(const Scope& scope) {
  using Mode = api::Promotion::Mode;
  catalog::RoleStep::Promote step;
  const std::optional<api::Promotion> wanted =
      scope.cluster.standby ? scope.cluster.standby->promotion : std::nullopt;
  if (!wanted || scope.cluster_id.empty() || wanted->cluster_id != scope.cluster_id) return step;
  step.set_promotion(catalog::Standby::PLANNED);
  if (wanted->mode == Mode::kForced) step.set_promotion(catalog::Standby::FORCED);
  if (wanted->mode == Mode::kDrill) step.set_promotion(catalog::Standby::DRILL);
  step.set_allow_stale(wanted->allow_stale);
  return step;
}

bool HasRecordedPromotion(const Scope& scope) {
  return kube::At<bool>(scope.cluster.status, "/standby/declaredPromotion", false);
}

// The outcome is never done, so the next pass comes within a second.
Outcome AwaitPromotion(const Scope& scope, const catalog::Standby& role) {
  if (role.promotion() != catalog::Standby::PLANNED || role.point_ms() != 0) {
    return Deferred("Promoting", "the replayer is promoting the standby");
  }
  return Deferred("Promoting",
                  fmt::format("the promotion waits for the final recovery point of cluster {}, "
                              "which must be demoted with the successor {}",
                              role.primary(), scope.cluster_id));
}

Outcome AwaitFinalPoint() {
  return Deferred("Demoting",
                  "clients get -READONLY; waiting for the final recovery point, which needs the "
                  "archiver, a backup, and a leader in every group");
}

Outcome RequestDemotion(Scope& scope, const std::string& successor) {
  if (!scope.floor.done()) return scope.floor;
  catalog::RoleStep step;
  step.mutable_demote()->set_successor(successor);
  const absl::Status status = scope.database.ChangeRole(step);
  if (status.ok()) return AwaitFinalPoint();
  if (!absl::IsFailedPrecondition(status) && !absl::IsInvalidArgument(status)) {
    return Retry("Demoting", status);
  }
  const bool archives = scope.cluster.backup && scope.cluster.backup->archive;
  return Fail("DemotionRefused",
              fmt::format("{}{}", std::string(status.message()),
                          archives ? "" : ". The archiver needs spec.backup.store and archive"));
}

}  // namespace

std::string IgnoredPromotion(const Scope& scope) {
  const std::optional<api::Standby>& standby = scope.cluster.standby;
  if (!scope.stands_by || !standby || !standby->promotion) return "";
  return NamesOtherCluster(scope, "spec.standby.promote", standby->promotion->cluster_id);
}

std::string IgnoredDemotion(const Scope& scope) {
  const std::optional<api::Demotion>& wanted = scope.cluster.demotion;
  return wanted ? NamesOtherCluster(scope, "spec.demote", wanted->cluster_id) : "";
}

bool DeclaresPromotion(const Scope& scope) {
  if (!scope.stands_by) return false;
  if (WantedPromotion(scope).promotion() != catalog::Standby::NONE) return true;
  return HasRecordedPromotion(scope) &&
         (!scope.moves || scope.moves->catalog().standby().promotion() != catalog::Standby::NONE);
}

// The record names the last undo before the request, because a later undo cancels the request. A
// new KDBCluster cannot know the age of its request, so any undo cancels that request.
kube::Json DeclaredDemotion(const Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  if (!cluster.demotion || !IgnoredDemotion(scope).empty()) return nullptr;
  const std::string& successor = cluster.demotion->successor;
  const kube::Json& last = kube::PartAt(cluster.status, "/declaredDemotion");
  if (!last.is_null() && kube::TextAt(last, "/successor") == successor) return last;
  if (cluster.cluster_id.empty()) return {{"successor", successor}, {"afterUndo", 0}};
  if (!scope.moves) return nullptr;
  return {{"successor", successor}, {"afterUndo", scope.moves->catalog().reopened()}};
}

// A request of `kdbctl promote` stays as it is, unless the spec has one too.
Outcome KeepPromotion(Scope& scope) {
  if (!scope.stands_by) return Done();
  const bool declared = DeclaresPromotion(scope);
  if (!scope.moves) {
    return declared ? Deferred("Promoting", "the promotion waits for meta's leader") : Done();
  }
  const catalog::Standby& role = scope.moves->catalog().standby();
  catalog::RoleStep step;
  const catalog::RoleStep::Promote& wanted = *step.mutable_promote() = WantedPromotion(scope);
  const bool differs =
      wanted.promotion() != role.promotion() || wanted.allow_stale() != role.allow_stale();
  if (!declared || !differs || role.point_ms() != 0) {
    return role.promotion() == catalog::Standby::NONE ? Done() : AwaitPromotion(scope, role);
  }
  if (!HasRecordedPromotion(scope)) return Deferred("Promoting", "the promotion is starting");
  if (absl::Status s = scope.database.ChangeRole(step); !s.ok()) return Retry("Promoting", s);
  return Deferred("Promoting", wanted.promotion() == catalog::Standby::NONE
                                   ? "the promotion is withdrawn"
                                   : "the promotion is starting");
}

// The operator never reopens a cluster, because the successor may already serve.
Outcome KeepDemotion(Scope& scope) {
  if (scope.catalog && scope.catalog->has_demotion()) {
    return scope.catalog->demotion().final_ms() == 0 ? AwaitFinalPoint() : Done();
  }
  const std::optional<api::Demotion>& wanted = scope.cluster.demotion;
  if (!wanted) return Done();
  if (std::string ignored = IgnoredDemotion(scope); !ignored.empty()) {
    return Fail("DemotionIgnored", std::move(ignored));
  }
  if (!scope.moves) return Deferred("Demoting", "the demotion waits for meta's leader");
  const kube::Json declared = DeclaredDemotion(scope);
  if (declared != kube::PartAt(scope.cluster.status, "/declaredDemotion")) {
    return Deferred("Demoting", "the demotion is starting");
  }
  if (scope.moves->catalog().reopened() > kube::At<uint64_t>(declared, "/afterUndo", 0)) {
    return Fail("DemotionUndone",
                "`kdbctl demote --undo` has reopened the cluster, so spec.demote is ignored: "
                "remove it. To demote the cluster once more, set it again afterwards");
  }
  return RequestDemotion(scope, wanted->successor);
}

}  // namespace kdb::tasks
