#include "pkg/rpc/edit_users.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>

#include "pkg/base/status.h"

namespace kdb::rpc {

absl::StatusOr<metapb::UsersReply> EditUsers(MetaClient& meta, const UsersEdit& edit,
                                             MetaClient::Timeout timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  auto left = [deadline] {
    return std::chrono::ceil<MetaClient::Timeout>(deadline - std::chrono::steady_clock::now());
  };
  while (true) {
    absl::StatusOr<metapb::UsersReply> users = meta.ListUsers(left());
    KDB_RETURN_IF_ERROR(users.status());
    KDB_ASSIGN_OR_RETURN(const UserChanges changes, edit(*users));
    if (changes.empty()) return users;
    metapb::ChangeUsersRequest request;
    request.mutable_changes()->Assign(changes.begin(), changes.end());
    users = meta.ChangeUsers(request, left());
    if (!absl::IsAlreadyExists(users.status()) || left().count() <= 0) return users;
  }
}

absl::Status CheckConfirmed(const metapb::UsersReply& users,
                            const std::vector<std::string>& names) {
  if (std::ranges::find_first_of(names, users.unconfirmed()) == names.end()) {
    return absl::OkStatus();
  }
  const bool one = users.late_proxies_size() == 1;
  return absl::UnavailableError(fmt::format(
      "the change is stored, but the {} {} {} not confirmed it, and may still allow what "
      "it revokes; stop {} if {} stalled or cut off from meta",
      one ? "proxy" : "proxies", fmt::join(users.late_proxies(), ", "), one ? "has" : "have",
      one ? "that proxy" : "those proxies", one ? "it is" : "they are"));
}

const catalog::User* FindUser(const metapb::UsersReply& users, std::string_view name) {
  for (const catalog::User& user : users.users()) {
    if (user.name() == name) return &user;
  }
  return nullptr;
}

catalog::UserChange Replacement(const metapb::UsersReply& now, const std::string& name,
                                const std::string& rules) {
  catalog::UserChange change;
  change.set_name(name);
  change.set_rules(rules);
  if (const catalog::User* user = FindUser(now, name)) change.set_version(user->version());
  return change;
}

catalog::UserChange Removal(const metapb::UsersReply& now, const std::string& name) {
  catalog::UserChange change = Replacement(now, name, "");
  change.set_remove(true);
  return change;
}

}  // namespace kdb::rpc
