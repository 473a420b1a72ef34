#include "pkg/meta/role/role_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "pkg/base/status.h"
#include "pkg/meta/catalog_checks.h"
#include "pkg/meta/moves/move_rules.h"
#include "pkg/shard/cluster_role.h"

namespace kdb::meta {
namespace {

using catalog::RoleStep;
using catalog::Standby;

absl::Status RoleRefusal(const std::string& why) {
  return absl::FailedPreconditionError(why + "; nothing was changed");
}

// The call has checked the id's form. The log only bounds its size.
absl::Status CheckOtherCluster(const std::string& id, const catalog::Catalog& catalog) {
  constexpr size_t kMaxIdBytes = 64;
  if (id.empty() || id.size() > kMaxIdBytes) {
    return absl::InvalidArgumentError("the step needs the id of another cluster");
  }
  if (id != catalog.cluster_id()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("{} is this cluster's own id: give that of the other cluster", id));
}

absl::StatusOr<bool> Demote(const RoleStep::Demote& step, uint64_t index,
                            catalog::Catalog& catalog) {
  if (shard::IsStandby(catalog)) return RoleRefusal("a standby cannot be demoted");
  if (step.fenced() || !step.successor().empty()) {
    KDB_RETURN_IF_ERROR(CheckOtherCluster(step.successor(), catalog));
  }
  if (step.fenced() && std::ranges::binary_search(catalog.voided(), step.successor())) return false;
  if (catalog.has_demotion()) {
    const std::string& successor = catalog.demotion().successor();
    // The switchover has become a failover, so an undo must void this fence.
    if (step.fenced() && step.successor() == successor && !catalog.demotion().fenced()) {
      catalog.mutable_demotion()->set_fenced(true);
      return true;
    }
    if (step.fenced() || step.successor() == successor) return false;
    return RoleRefusal(fmt::format("the cluster is already demoted {}: undo that demotion first",
                                   successor.empty() ? "without a successor" : "for " + successor));
  }
  // A fence cannot wait: its successor already serves.
  if (!step.fenced()) KDB_RETURN_IF_ERROR(CheckNoRescue(catalog));
  ApplyCancelMove({}, &catalog);
  catalog::Demotion& demotion = *catalog.mutable_demotion();
  demotion.set_index(index);
  demotion.set_successor(step.successor());
  demotion.set_fenced(step.fenced());
  return true;
}

absl::StatusOr<bool> NoteFinal(const RoleStep::NoteFinal& step, catalog::Catalog& catalog) {
  if (step.time_ms() <= 0) return absl::InvalidArgumentError("a recovery point needs a time");
  const bool due = catalog.has_demotion() && catalog.demotion().index() == step.demotion() &&
                   catalog.demotion().final_ms() == 0;
  if (due) catalog.mutable_demotion()->set_final_ms(step.time_ms());
  return due;
}

// If the list is full, another fence counts again. That can only demote the cluster once more.
void VoidFence(const std::string& successor, catalog::Catalog& catalog) {
  if (successor.empty() || std::ranges::binary_search(catalog.voided(), successor)) return;
  if (catalog.voided_size() >= kMaxVoided) catalog.mutable_voided()->RemoveLast();
  catalog.add_voided(successor);
  std::sort(catalog.mutable_voided()->begin(), catalog.mutable_voided()->end());
}

absl::StatusOr<bool> Reopen(const RoleStep::Reopen& step, uint64_t index,
                            catalog::Catalog& catalog) {
  if (!catalog.has_demotion()) return false;
  if (catalog.demotion().index() != step.demotion()) {
    return RoleRefusal("the cluster was demoted again meanwhile");
  }
  // The successor of a switchover that was called off can still be promoted by force later.
  if (catalog.demotion().fenced()) VoidFence(catalog.demotion().successor(), catalog);
  catalog.clear_demotion();
  catalog.set_reopened(index);
  return true;
}

absl::StatusOr<bool> Follow(const RoleStep::Follow& step, catalog::Catalog& catalog) {
  KDB_RETURN_IF_ERROR(CheckOtherCluster(step.primary(), catalog));
  if (catalog.standby().primary() == step.primary()) return false;
  if (catalog.has_standby()) {
    return RoleRefusal(fmt::format("this cluster was created as a standby of cluster {}",
                                   catalog.standby().primary()));
  }
  if (!catalog.groups().empty() || catalog.has_demotion()) {
    return RoleRefusal("only a new cluster without groups can become a standby");
  }
  catalog.mutable_standby()->set_primary(step.primary());
  return true;
}

absl::StatusOr<bool> Promote(const RoleStep::Promote& step, Standby& standby) {
  if (!Standby::Promotion_IsValid(step.promotion())) {
    return absl::InvalidArgumentError("the kind of promotion is unknown");
  }
  if (standby.point_ms() != 0) {
    if (step.promotion() == standby.promotion()) return false;
    return RoleRefusal("a promotion has already fixed its recovery point, and cannot be changed");
  }
  const bool allow_stale = step.allow_stale() && step.promotion() != Standby::NONE;
  if (step.promotion() == standby.promotion() && allow_stale == standby.allow_stale()) return false;
  standby.set_promotion(step.promotion());
  standby.set_allow_stale(allow_stale);
  return true;
}

absl::StatusOr<bool> FixPoint(const RoleStep::FixPoint& step, Standby& standby) {
  if (standby.point_ms() != 0) {
    if (standby.point_ms() == step.time_ms()) return false;
    return RoleRefusal("the promotion has fixed another recovery point");
  }
  if (step.time_ms() <= 0) return absl::InvalidArgumentError("a recovery point needs a time");
  if (standby.promotion() == Standby::NONE || standby.promotion() != step.promotion()) {
    return RoleRefusal("the request for promotion has changed");
  }
  if (standby.promotion() == Standby::PLANNED && step.demotion() <= standby.renounced()) {
    return RoleRefusal("the primary's demotion was undone");
  }
  standby.set_point_ms(step.time_ms());
  return true;
}

absl::StatusOr<bool> FinishPromotion(Standby& standby) {
  if (standby.point_ms() == 0) return RoleRefusal("no promotion has fixed a recovery point");
  if (standby.promoted()) return false;
  standby.set_promoted(true);
  return true;
}

// A drilled cluster may have taken over from a demoted primary, so it cannot renounce either.
absl::StatusOr<bool> Renounce(const RoleStep::Renounce& step, Standby& standby) {
  if (standby.primary() != step.primary()) {
    return RoleRefusal(fmt::format("this standby follows cluster {}", standby.primary()));
  }
  if (standby.point_ms() != 0) return RoleRefusal("the successor is already promoted");
  if (step.demotion() <= standby.renounced()) return false;
  standby.set_renounced(step.demotion());
  return true;
}

absl::StatusOr<bool> ApplyStandbyStep(const RoleStep& step, catalog::Catalog& catalog) {
  if (!catalog.has_standby()) return RoleRefusal("this cluster is not a standby");
  Standby& standby = *catalog.mutable_standby();
  if (step.has_promote()) return Promote(step.promote(), standby);
  if (step.has_fix_point()) return FixPoint(step.fix_point(), standby);
  if (step.has_renounce()) return Renounce(step.renounce(), standby);
  return FinishPromotion(standby);
}

// The replayer restores users and assigns slots once the promotion has fixed its point.
absl::Status CheckServesOrPromotes(const catalog::Catalog& catalog, std::string_view refused) {
  KDB_RETURN_IF_ERROR(CheckNotDemoted(catalog, refused));
  return catalog.standby().point_ms() != 0 ? absl::OkStatus() : CheckNotStandby(catalog, refused);
}

}  // namespace

absl::StatusOr<bool> ApplyRoleStep(const RoleStep& step, uint64_t index, metalog::State* state) {
  catalog::Catalog& catalog = *state->mutable_catalog();
  switch (step.kind_case()) {
    case RoleStep::kDemote:
      return Demote(step.demote(), index, catalog);
    case RoleStep::kNoteFinal:
      return NoteFinal(step.note_final(), catalog);
    case RoleStep::kReopen:
      return Reopen(step.reopen(), index, catalog);
    case RoleStep::kFollow:
      return Follow(step.follow(), catalog);
    case RoleStep::kPromote:
    case RoleStep::kFixPoint:
    case RoleStep::kFinish:
    case RoleStep::kRenounce:
      return ApplyStandbyStep(step, catalog);
    case RoleStep::KIND_NOT_SET:
      break;
  }
  return absl::InvalidArgumentError("the change of role has no step");
}

absl::Status CheckArchiverStep(const RoleStep& step) {
  if (step.has_note_final() || step.demote().fenced()) return absl::OkStatus();
  return absl::PermissionDeniedError(
      "role backup may only follow a fence, or note a final recovery point: use role admin");
}

absl::Status CheckNotDemoted(const catalog::Catalog& catalog, std::string_view refused) {
  if (!catalog.has_demotion()) return absl::OkStatus();
  return RoleRefusal(fmt::format("the cluster is demoted, so {}", refused));
}

absl::Status CheckNotStandby(const catalog::Catalog& catalog, std::string_view refused) {
  if (!shard::IsStandby(catalog)) return absl::OkStatus();
  return RoleRefusal(fmt::format("the cluster is a standby, so {} until it is promoted", refused));
}

absl::Status CheckMayMoveSlots(const catalog::Catalog& catalog) {
  KDB_RETURN_IF_ERROR(CheckNotDemoted(catalog, "slots cannot move"));
  return CheckNotStandby(catalog, "slots cannot move");
}

absl::Status CheckMayAssignSlots(const catalog::Catalog& catalog) {
  return CheckServesOrPromotes(catalog, "slots cannot be assigned");
}

absl::Status CheckMayChangeUsers(const catalog::Catalog& catalog) {
  return CheckServesOrPromotes(catalog, "users cannot change");
}

absl::Status CheckMayAddGroup(const catalog::Catalog& catalog) {
  if (catalog.has_rescue()) return absl::OkStatus();
  return CheckNotDemoted(catalog, "a group can join only during a quorum-loss recovery");
}

}  // namespace kdb::meta
