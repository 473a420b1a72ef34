#include "pkg/meta/users/user_rules.h"

#include <fmt/format.h>

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "pkg/acl/user_totals.h"
#include "pkg/base/status.h"

namespace kdb::meta {
namespace {

using UsersByName = std::map<std::string, catalog::User>;

absl::StatusOr<bool> ChangeUser(const catalog::UserChange& change, uint64_t index,
                                UsersByName& users) {
  const auto found = users.find(change.name());
  const catalog::User& before =
      found == users.end() ? catalog::User::default_instance() : found->second;
  if (!before.declared_by().empty() && change.declared_by().empty()) {
    return absl::FailedPreconditionError(
        fmt::format("user '{}' is declared by {}: change it there; nothing was changed",
                    change.name(), before.declared_by()));
  }
  if (!HasEffect(change, found == users.end() ? nullptr : &before)) return false;
  if (before.version() != change.version()) {
    return absl::AlreadyExistsError(
        fmt::format("another call has changed user '{}'; nothing was changed", change.name()));
  }
  if (change.remove()) {
    users.erase(found);
    return true;
  }
  catalog::User& user = users[change.name()];
  if (user.created() == 0) user.set_created(index);
  user.set_name(change.name());
  user.set_rules(change.rules());
  user.set_declared_by(change.declared_by());
  user.set_version(index);
  return true;
}

absl::Status CheckUserLimits(const UsersByName& users) {
  size_t bytes = 0;
  for (const auto& [name, user] : users) {
    bytes += name.size() + user.rules().size() + user.declared_by().size();
  }
  return acl::CheckUserTotals(users.size(), bytes);
}

}  // namespace

bool HasEffect(const catalog::UserChange& change, const catalog::User* before) {
  if (before == nullptr) return !change.remove();
  return change.remove() || before->rules() != change.rules() ||
         before->declared_by() != change.declared_by();
}

absl::StatusOr<bool> ApplyChangeUsers(const metalog::ChangeUsers& command, uint64_t index,
                                      catalog::Catalog* catalog) {
  UsersByName users;
  for (const catalog::User& user : catalog->users()) users.emplace(user.name(), user);
  std::set<std::string_view> named;
  bool changed = false;
  for (const catalog::UserChange& change : command.changes()) {
    if (!named.insert(change.name()).second) {
      return absl::InvalidArgumentError(fmt::format("user '{}' is named twice", change.name()));
    }
    KDB_ASSIGN_OR_RETURN(const bool differs, ChangeUser(change, index, users));
    changed |= differs;
  }
  if (!changed) return false;
  KDB_RETURN_IF_ERROR(CheckUserLimits(users));
  catalog->clear_users();
  for (auto& [name, user] : users) *catalog->add_users() = std::move(user);
  return true;
}

}  // namespace kdb::meta
