// The calls about a cluster's role: demotion, promotion, and the reports that go with them.
#include "pkg/base/status.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/operations.h"
#include "pkg/meta/role/role_rules.h"
#include "pkg/shard/cluster_role.h"

namespace kdb::meta {
namespace {

absl::Status MakeIdCanonical(std::string* id) {
  KDB_ASSIGN_OR_RETURN(*id, shard::ParseClusterId(*id));
  return absl::OkStatus();
}

// The log gets only ids in the form in which clusters have them.
absl::Status MakeIdsCanonical(catalog::RoleStep& step) {
  if (step.has_follow()) return MakeIdCanonical(step.mutable_follow()->mutable_primary());
  if (step.has_renounce()) return MakeIdCanonical(step.mutable_renounce()->mutable_primary());
  if (step.demote().successor().empty()) return absl::OkStatus();
  return MakeIdCanonical(step.mutable_demote()->mutable_successor());
}

}  // namespace

absl::Status Operations::ChangeRole(const metapb::ChangeRoleRequest& request, SteadyTime deadline,
                                    metapb::ChangeRoleReply* reply) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  metalog::Command command;
  catalog::RoleStep& step = *command.mutable_role() = request.step();
  step.DiscardUnknownFields();
  KDB_RETURN_IF_ERROR(MakeIdsCanonical(step));
  // A dry run keeps refused and repeated steps out of the log.
  metalog::State after = *state;
  KDB_ASSIGN_OR_RETURN(const bool changes, ApplyRoleStep(step, UINT64_MAX, &after));
  if (changes && step.has_demote() && !step.demote().fenced()) {
    KDB_RETURN_IF_ERROR(reports_.role.CheckArchiver(log_.leadership().term));
  }
  if (changes) KDB_RETURN_IF_ERROR(log_.Propose(command, deadline).status());
  *reply->mutable_catalog() = (changes ? hub_.Latest() : state)->catalog();
  return absl::OkStatus();
}

absl::Status Operations::ReportArchive(const metapb::ReportArchiveRequest& request) {
  KDB_RETURN_IF_ERROR(Admit(request.cluster_id()));
  reports_.role.RecordArchive();
  return absl::OkStatus();
}

absl::Status Operations::ReportStandby(const metapb::ReportStandbyRequest& request) {
  KDB_RETURN_IF_ERROR(Admit(request.cluster_id()));
  reports_.role.RecordStandby(log_.leadership().term, request.progress());
  return absl::OkStatus();
}

}  // namespace kdb::meta
