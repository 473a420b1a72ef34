// The calls of a rescue (proto/rescue.proto).
#include "pkg/base/status.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/operations.h"
#include "pkg/meta/rescue/rescue_rules.h"

namespace kdb::meta {

absl::Status Operations::SurveyRescue(const rescuepb::SurveyRequest& request, SteadyTime deadline,
                                      rescuepb::SurveyReply* reply) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  *reply->mutable_catalog() = state->catalog();
  reports_.proxies.FillSurvey(log_.leadership().term, *reply);
  for (const rescuepb::HeardGroup& heard : reports_.groups.Heard()) *reply->add_groups() = heard;
  return absl::OkStatus();
}

absl::Status Operations::StepRescue(const rescuepb::StepRequest& request, SteadyTime deadline,
                                    rescuepb::StepReply* reply) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  KDB_RETURN_IF_ERROR(
      CheckSilent(request.step().abandon(), state->catalog(), reports_.groups.Heard()));
  metalog::Command command;
  *command.mutable_rescue() = request.step();
  // A newer caller's fields must not reach the log at this level.
  command.DiscardUnknownFields();
  const absl::StatusOr<uint64_t> version = log_.Propose(command, deadline);
  if (!absl::IsAlreadyExists(version.status())) KDB_RETURN_IF_ERROR(version.status());
  reply->set_version(version.value_or(0));
  *reply->mutable_catalog() = hub_.Latest()->catalog();
  reconciler_.Kick();
  return absl::OkStatus();
}

}  // namespace kdb::meta
