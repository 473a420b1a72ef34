// Where the user "default" has its password.
#pragma once

#include "pkg/acl/default_user.h"
#include "proto/catalog.pb.h"

namespace kdb::tasks {

// Whether the user is a redefined "default" that is on, and logs in as the built-in one does: with
// the cluster's password, or with none under spec.auth.disabled.
inline bool UsesClusterPassword(const catalog::User& stored) {
  if (stored.name() != acl::kDefaultUser) return false;
  const absl::StatusOr<acl::User> user = acl::User::Parse(stored.rules(), acl::Source::kStored);
  return user.ok() && user->enabled() &&
         acl::UsesPasswordFile(stored.name(), *user, !stored.declared_by().empty());
}

}  // namespace kdb::tasks
