// The catalog says who declared each user, so a deleted declaration needs no finalizer. Users that
// ACL SETUSER or kdbctl made stay, unless a declaration takes their name.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "operator/tasks/ready_status.h"
#include "operator/tasks/tasks.h"
#include "operator/tasks/users/declared_users.h"
#include "operator/tasks/users/default_user.h"
#include "pkg/acl/user.h"
#include "pkg/rpc/edit_users.h"

namespace kdb::tasks {
namespace {

constexpr std::chrono::seconds kBetweenUserChecks{10};

// Each user costs a call for its Secret, so quick passes repeat the last outcome.
struct UsersMemory {
  std::string inputs;
  std::chrono::nanoseconds next_check{0};
  Outcome outcome;
};

using UsersByName = std::map<std::string, catalog::User>;

// Rules that cannot be parsed may have a password, so they do not count as open.
bool AdmitsWithoutPassword(const std::string& rules) {
  const auto user = acl::User::Parse(rules, acl::Source::kStored);
  return user.ok() && user->enabled() && user->nopass();
}

// An ACL file that Redis has saved usually has "user default on nopass". If that line would remove
// a password, this leaves `default` as it is and returns true. A line that is already in force
// stays, because clients may depend on it.
bool IgnoreOpenDefault(bool cluster_has_password, const UsersByName& present,
                       std::vector<Declaration>* declarations) {
  if (declarations->empty() || declarations->front().object != nullptr) return false;
  Declaration& file = declarations->front();
  const std::string name(acl::kDefaultUser);
  if (!file.rules.contains(name) || !AdmitsWithoutPassword(file.rules.at(name))) return false;
  const auto stored = present.find(name);
  const bool closed = stored != present.end() && !UsesClusterPassword(stored->second) &&
                      !AdmitsWithoutPassword(stored->second.rules());
  if (stored != present.end() && stored->second.declared_by() == file.source) {
    if (closed) file.rules[name] = stored->second.rules();
    return closed;
  }
  if (!closed && !cluster_has_password) return false;
  file.rules.erase(name);
  return true;
}

// Returns the declared users that the catalog should have, and notes conflicts in `declarations`.
UsersByName WantedUsers(const UsersByName& present, bool knows_objects,
                        std::vector<Declaration>* declarations) {
  std::set<std::string> unreadable;
  for (const Declaration& declaration : *declarations) {
    if (!declaration.outcome.done()) unreadable.insert(declaration.source);
  }
  UsersByName wanted;
  for (const auto& [name, user] : present) {
    const bool unknown = !knows_objects && user.declared_by().starts_with("KDBUser ");
    if (unknown || unreadable.contains(user.declared_by())) wanted[name] = user;
  }
  for (Declaration& declaration : *declarations) {
    for (const auto& [name, rules] : declaration.rules) {
      const auto [entry, fresh] = wanted.try_emplace(name);
      if (fresh) {
        entry->second.set_rules(rules);
        entry->second.set_declared_by(declaration.source);
      } else {
        declaration.outcome = Fail("NameConflict", fmt::format("the user {} is declared by {}",
                                                               name, entry->second.declared_by()));
      }
    }
  }
  return wanted;
}

std::vector<catalog::UserChange> ChangesOf(const UsersByName& present, const UsersByName& wanted) {
  std::vector<catalog::UserChange> changes;
  const auto add = [&](const std::string& name, const catalog::User& user) {
    catalog::UserChange& change = changes.emplace_back();
    change.set_name(name);
    change.set_declared_by(user.declared_by());
    if (present.contains(name)) change.set_version(present.at(name).version());
    return &change;
  };
  for (const auto& [name, user] : present) {
    if (!user.declared_by().empty() && !wanted.contains(name)) add(name, user)->set_remove(true);
  }
  for (const auto& [name, user] : wanted) {
    const auto old = present.find(name);
    if (old == present.end() || old->second.rules() != user.rules() ||
        old->second.declared_by() != user.declared_by()) {
      add(name, user)->set_rules(user.rules());
    }
  }
  return changes;
}

Outcome OutcomeOfMeta(const absl::Status& status) {
  if (status.ok()) return Done();
  // A rule may name a command that needs the finalization.
  if (absl::IsFailedPrecondition(status)) {
    return Wait("UpgradeNeeded", std::string(status.message()), OnServers());
  }
  if (absl::IsInvalidArgument(status)) return Fail("UsersInvalid", std::string(status.message()));
  return Retry("MetaUnavailable", status);
}

// A declaration is not applied while a proxy may still allow what it has revoked.
void NoteUnconfirmed(const metapb::UsersReply& users, std::vector<Declaration>* declarations) {
  for (Declaration& declaration : *declarations) {
    std::vector<std::string> names;
    for (const auto& [name, _] : declaration.rules) names.push_back(name);
    const absl::Status confirmed = rpc::CheckConfirmed(users, names);
    if (confirmed.ok() || !declaration.outcome.done()) continue;
    declaration.outcome = Wait("ProxyBehind", std::string(confirmed.message()), OnServers());
  }
}

Outcome DeclareUsers(Scope& scope, std::vector<Declaration>* declarations) {
  absl::StatusOr<metapb::UsersReply> reply = scope.database.ListUsers();
  if (!reply.ok()) return OutcomeOfMeta(reply.status());
  UsersByName present;
  for (const catalog::User& user : reply->users()) present[user.name()] = user;
  scope.memory.nopass_ignored = IgnoreOpenDefault(scope.cluster.auth, present, declarations);
  const bool knows_objects = scope.store.HasListed(kube::kUser, scope.cluster.ns);
  const auto changes = ChangesOf(present, WantedUsers(present, knows_objects, declarations));
  if (!changes.empty()) {
    if (!scope.floor.done()) return scope.floor;
    const absl::Status changed = scope.database.ChangeUsers(changes);
    reply = changed.ok() ? scope.database.ListUsers() : changed;
    if (!reply.ok()) return OutcomeOfMeta(reply.status());
  }
  NoteUnconfirmed(*reply, declarations);
  return Done();
}

Outcome WriteUserStatus(Scope& scope, const Declaration& declaration, const Outcome& outcome) {
  ReadyStatus status{true, "Applied", "the cluster has this user"};
  if (!outcome.done()) {
    status = {false, outcome.reason, outcome.message};
  } else if (!declaration.secret.empty()) {
    status.message += fmt::format(", and the Secret {} has its password", declaration.secret);
  } else if (!declaration.ignored.empty()) {
    status.message += "; " + declaration.ignored;
  }
  return WriteReadyStatus(scope.api, scope.wall_millis, kube::kUser, *declaration.object, status);
}

// A mistake in a KDBUser shows only there: the cluster itself is as specified.
Outcome ApplyUsers(Scope& scope, const std::vector<kube::Object>& objects) {
  std::vector<Declaration> declarations = ReadDeclarations(scope, objects);
  const Outcome meta = DeclareUsers(scope, &declarations);
  Outcome worst = meta;
  for (const Declaration& declaration : declarations) {
    const Outcome& outcome = declaration.outcome.done() ? meta : declaration.outcome;
    const bool in_status = declaration.object != nullptr && outcome.kind != Outcome::Kind::kRetry;
    KeepWorse(in_status ? WriteUserStatus(scope, declaration, outcome) : outcome, &worst);
  }
  return worst;
}

}  // namespace

Outcome ReportMissingCluster(kube::Api& api, const kube::Store& store, int64_t wall_millis,
                             const std::string& ns, const std::string& cluster) {
  Outcome worst;
  for (const kube::Object& user : store.All(kube::kUser)) {
    if (kube::NamespaceOf(*user) != ns || kube::TextAt(*user, "/spec/cluster") != cluster ||
        kube::TextAt(kube::ConditionOf(*user, "Ready"), "/status") != "True") {
      continue;
    }
    KeepWorse(WriteReadyStatus(api, wall_millis, kube::kUser, *user,
                               {false, "ClusterMissing", "there is no KDBCluster " + cluster}),
              &worst);
  }
  return worst;
}

Outcome KeepUsers(Scope& scope) {
  const std::vector<kube::Object> objects = scope.ObjectsNamingCluster(kube::kUser);
  const bool has_declared =
      scope.catalog && std::any_of(scope.catalog->users().begin(), scope.catalog->users().end(),
                                   [](const auto& user) { return !user.declared_by().empty(); });
  UsersMemory& memory = scope.memory.Of<UsersMemory>();
  if (scope.cluster.users_secret.empty()) scope.memory.nopass_ignored = false;
  if (objects.empty() && scope.cluster.users_secret.empty() && !has_declared) return Done();
  std::string inputs = std::to_string(scope.cluster.generation);
  for (const kube::Object& user : objects) {
    inputs +=
        fmt::format(" {}/{}", kube::UidOf(*user), kube::At<int>(*user, "/metadata/generation", 0));
  }
  if (inputs != memory.inputs || scope.now >= memory.next_check ||
      memory.outcome.kind == Outcome::Kind::kRetry) {
    memory.outcome = ApplyUsers(scope, objects);
    memory.inputs = std::move(inputs);
    memory.next_check = scope.now + kBetweenUserChecks;
  }
  return memory.outcome;
}

}  // namespace kdb::tasks
