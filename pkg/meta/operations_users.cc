// The calls about users.
#include <fmt/format.h>

#include "pkg/acl/user.h"
#include "pkg/base/status.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/operations.h"

namespace kdb::meta {
namespace {

// The log gets only canonical rules, so it never has a password.
absl::Status MakeCanonical(catalog::UserChange& change) {
  KDB_RETURN_IF_ERROR(acl::CheckUserName(change.name()));
  if (change.remove()) {
    change.clear_rules();
    return absl::OkStatus();
  }
  const absl::StatusOr<acl::User> user = acl::User::Parse(change.rules());
  if (!user.ok()) {
    return absl::InvalidArgumentError(
        fmt::format("user '{}': {}", change.name(), std::string(user.status().message())));
  }
  change.set_rules(user->Text());
  return absl::OkStatus();
}

void FillUsers(const catalog::Catalog& catalog, metapb::UsersReply* reply) {
  *reply->mutable_users() = catalog.users();
  reply->set_catalog_version(catalog.version());
}

}  // namespace

absl::Status Operations::ListUsers(const metapb::ListUsersRequest& request, SteadyTime deadline,
                                   metapb::UsersReply* reply) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  FillUsers(state->catalog(), reply);
  return absl::OkStatus();
}

absl::Status Operations::ChangeUsers(const metapb::ChangeUsersRequest& request, SteadyTime deadline,
                                     metapb::UsersReply* reply) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  if (LevelOf(state->catalog()) < kUsersLevel) {
    if (log_.ReachableLevel() < kUsersLevel) {
      return absl::FailedPreconditionError(
          "users cannot change while a meta server runs an older release: upgrade all of them; "
          "nothing was changed");
    }
    return absl::UnavailableError(
        "users cannot change until every meta server has told the leader which release it runs: "
        "check that all of them are up");
  }
  metalog::Command command;
  auto& changes = *command.mutable_change_users()->mutable_changes();
  changes = request.changes();
  for (catalog::UserChange& change : changes) KDB_RETURN_IF_ERROR(MakeCanonical(change));
  KDB_RETURN_IF_ERROR(log_.Propose(command, deadline).status());
  FillUsers(hub_.Latest()->catalog(), reply);
  return absl::OkStatus();
}

}  // namespace kdb::meta
