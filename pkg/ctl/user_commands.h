// kdbctl user. It goes straight to meta, so it works when nobody can log in at a proxy.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/ctl/cluster.h"
#include "pkg/rpc/edit_users.h"

namespace kdb::ctl {

// As `user list` prints them, without the hashes of passwords.
std::string FormatUsers(const metapb::UsersReply& users, Output output);
// The change of `user set`. `rules` are separated by white space.
absl::StatusOr<rpc::UserChanges> PlanSetUser(const metapb::UsersReply& now, const std::string& name,
                                             std::string_view rules);

struct UsersImport {
  rpc::UserChanges changes;
  std::vector<std::string> notes;  // each begins with its user's name
};
// The changes of `user import`. Each user of `file` replaces the one of its name. Errors are those
// of acl::ParseAclFile, or say that the file has no user.
absl::StatusOr<UsersImport> PlanImport(const metapb::UsersReply& now, std::string_view file);
// As `user import` prints it. It never shows a hash.
std::string FormatImport(const UsersImport& import, bool dry_run, Output output);

// Each prints to stdout on OK. Errors are those of rpc::EditUsers and rpc::CheckConfirmed.
class UserCommands {
 public:
  explicit UserCommands(const ClusterOptions& options);

  absl::Status List();
  absl::Status Set(const std::string& name, std::string_view rules);
  // Takes all users of an ACL file, or none. The path "-" is standard input.
  absl::Status Import(const std::string& path, bool dry_run);
  // NOT_FOUND: the catalog has no such user.
  absl::Status Delete(const std::string& name);

 private:
  // Changes the users, and checks that the proxies have confirmed the revocations.
  absl::Status Edit(const rpc::UsersEdit& edit);
  void PrintOk() const;

  const ClusterOptions options_;
  rpc::MetaClient meta_;
};

}  // namespace kdb::ctl
