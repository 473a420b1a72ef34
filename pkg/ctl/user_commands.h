// kdbctl user. It goes straight to meta, so it works when nobody can log in at a proxy.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/ctl/cluster.h"
#include "pkg/rpc/edit_users.h"

namespace kdb::ctl {

// As `user list` prints them, without the hashes of passwords.
std::string FormatUsers(const metapb::UsersReply& users, Output output);
// The change of `user set`. `rules` are separated by white space.
absl::StatusOr<rpc::UserChanges> PlanSetUser(const metapb::UsersReply& now, const std::string& name,
                                             std::string_view rules);

// Each prints to stdout on OK. Errors are those of rpc::EditUsers.
class UserCommands {
 public:
  explicit UserCommands(const ClusterOptions& options);

  absl::Status List();
  absl::Status Set(const std::string& name, std::string_view rules);
  // NOT_FOUND: the catalog has no such user.
  absl::Status Delete(const std::string& name);

 private:
  absl::Status Edit(const rpc::UsersEdit& edit);

  const ClusterOptions options_;
  rpc::MetaClient meta_;
};

}  // namespace kdb::ctl
