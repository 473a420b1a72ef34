// The calls about users.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>

#include "pkg/acl/default_user.h"
#include "pkg/acl/revocation.h"
#include "pkg/base/status.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/operations.h"
#include "pkg/meta/users/user_rules.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::meta {
namespace {

// After a downgrade, the previous release could not change such a user any more.
absl::Status RefuseNewerRules(const std::string& name, const acl::User& user) {
  if (user.mark() != acl::FileMark::kNone) {
    return absl::FailedPreconditionError(
        fmt::format("user '{}': the mark '{}' cannot be stored until the upgrade to {} is "
                    "finalized; nothing was changed",
                    name, acl::WordOf(user.mark()), shard::kFinalized.release));
  }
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
  const absl::StatusOr<acl::User> user = acl::ParseToStore(change.name(), change.rules());
  if (!user.ok()) {
    return absl::InvalidArgumentError(
        fmt::format("user '{}': {}", change.name(), std::string(user.status().message())));
  }
  if (!finalized) KDB_RETURN_IF_ERROR(RefuseNewerRules(change.name(), *user));
  change.set_rules(user->Text());
  return absl::OkStatus();
}

// Takes a catalog::User or a catalog::UserChange. Nothing: the rules are those of a newer release.
template <typename Stored>
std::optional<acl::User> AsProxiesRead(const Stored& stored) {
  absl::StatusOr<acl::User> user = acl::User::Parse(stored.rules(), acl::Source::kStored);
  if (!user.ok()) return std::nullopt;
  if (acl::UsesPasswordFile(stored.name(), *user, !stored.declared_by().empty())) {
    user->Mark(acl::FileMark::kUsesFile);
  }
  return *std::move(user);
}

// `before` is null if the catalog lacks the user. A deletion closes the user's connections.
bool IsRevocation(const catalog::User* before, const catalog::UserChange& change) {
  if (change.remove()) return true;
  if (before == nullptr && change.name() != acl::kDefaultUser) return false;
  const auto had = before == nullptr ? acl::BuiltInDefault() : AsProxiesRead(*before);
  const auto has = AsProxiesRead(change);
  return !had.has_value() || !has.has_value() || acl::Revokes(*had, *has);
}

// Returns the users that only got grants. A change without effect stands for the user's last one,
// which another leader may have made. So a repeated command checks the proxies again.
std::set<std::string> NoteChanges(const catalog::Catalog& catalog,
                                  const metalog::ChangeUsers& command, uint64_t version,
                                  UserConfirmations& confirmations) {
  std::set<std::string> granted;
  for (const catalog::UserChange& change : command.changes()) {
    const auto found = std::ranges::find(catalog.users(), change.name(), &catalog::User::name);
    const catalog::User* before = found == catalog.users().end() ? nullptr : &*found;
    if (!HasEffect(change, before)) {
      confirmations.NoteChange(change.name(), before == nullptr ? version : before->version());
    } else if (IsRevocation(before, change)) {
      confirmations.NoteChange(change.name(), version);
    } else {
      confirmations.NoteGrant(change.name(), version);
      granted.insert(change.name());
    }
  }
  return granted;
}

void FillUsers(const catalog::Catalog& catalog, metapb::UsersReply* reply) {
  *reply->mutable_users() = catalog.users();
  reply->set_catalog_version(catalog.version());
  reply->set_apply_level(LevelOf(catalog));
}

}  // namespace

absl::Status Operations::ListUsers(const metapb::ListUsersRequest& request, SteadyTime deadline,
                                   metapb::UsersReply* reply) {
  KDB_ASSIGN_OR_RETURN(const StatePtr state, Fresh(request.cluster_id(), deadline));
  FillUsers(state->catalog(), reply);
  confirmations_.Fill(*reply);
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
  KDB_ASSIGN_OR_RETURN(const uint64_t version, log_.Propose(command, deadline));
  const std::set<std::string> granted =
      NoteChanges(state->catalog(), command.change_users(), version, confirmations_);
  KDB_RETURN_IF_ERROR(AwaitProxies(version, deadline));
  const SteadyTime hears_since = reports_.proxies.HearsSince(log_.leadership().term);
  if (deadline < hears_since + options_.await_proxies && std::ssize(granted) < changes.size()) {
    return absl::UnavailableError(
        "the change is stored, but meta's new leader may not know every proxy yet; repeat the "
        "command");
  }
  FillUsers(hub_.Latest()->catalog(), reply);
  confirmations_.Fill(*reply, granted);
  return absl::OkStatus();
}

// A proxy that has already been silent for the whole time delays nobody. If this server loses the
// lead, its proxies leave it, so the caller must repeat the call at the new leader.
absl::Status Operations::AwaitProxies(uint64_t version, SteadyTime deadline) {
  const SteadyTime limit = std::min<SteadyTime>(deadline, clock_.Now() + options_.await_proxies);
  const SteadyTime hears_since = reports_.proxies.HearsSince(log_.leadership().term);
  auto due = [&] {
    const SteadyTime since = confirmations_.LastHeardBelow(version).value_or(hears_since);
    return std::min<SteadyTime>(limit, std::max(since, hears_since) + options_.await_proxies);
  };
  for (SteadyTime until = due(); clock_.Now() < until; until = due()) {
    const absl::Status waited =
        hub_.WaitUntil(until, [&](const metalog::State&) { return due() < until; });
    if (!absl::IsDeadlineExceeded(waited)) KDB_RETURN_IF_ERROR(waited);
  }
  return log_.CheckLeader();
}

uint64_t Operations::OpenConfirmations() { return confirmations_.OpenStream(); }

absl::Status Operations::ConfirmUsers(uint64_t stream, const metapb::ConfirmUsersRequest& request,
                                      metapb::ConfirmUsersReply* reply) {
  KDB_RETURN_IF_ERROR(Admit(request.cluster_id()));
  if (confirmations_.Record(stream, request)) hub_.Poke();
  reply->set_catalog_version(hub_.Latest()->catalog().version());
  return absl::OkStatus();
}

void Operations::CloseConfirmations(uint64_t stream) {
  confirmations_.CloseStream(stream);
  hub_.Poke();
}

}  // namespace kdb::meta
