// The calls about users.
#include <fmt/format.h>

#include "pkg/acl/user.h"
#include "pkg/base/status.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/operations.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::meta {
namespace {

// After a downgrade, the previous release could not change such a user any more.
absl::Status RefuseNewerCommands(const std::string& name, const acl::User& user) {
  for (const acl::Selector& selector : user.selectors()) {
    const redis::Command* newer = selector.FindNewerCommand(shard::kFloor.groups);
    if (newer == nullptr) continue;
    return absl::FailedPreconditionError(
        fmt::format("user '{}': a rule cannot name '{}' until the upgrade to {} is finalized; "
                    "nothing was changed",
                    name, newer->name, shard::kFinalized.release));
  }
  return absl::OkStatus();
}

// The log gets only canonical rules, so it never has a password.
absl::Status MakeCanonical(catalog::UserChange& change, bool finalized) {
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
  if (!finalized) KDB_RETURN_IF_ERROR(RefuseNewerCommands(change.name(), *user));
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
  metalog::Command command;
  auto& changes = *command.mutable_change_users()->mutable_changes();
  changes = request.changes();
  const bool finalized = shard::IsFinalized(LevelOf(state->catalog()));
  for (catalog::UserChange& change : changes) {
    KDB_RETURN_IF_ERROR(MakeCanonical(change, finalized));
  }
  KDB_RETURN_IF_ERROR(log_.Propose(command, deadline).status());
  FillUsers(hub_.Latest()->catalog(), reply);
  return absl::OkStatus();
}

}  // namespace kdb::meta
