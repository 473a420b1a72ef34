#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "operator/tasks/tasks.h"

namespace kdb::tasks {
namespace {

// Its address answers from an empty directory, which nobody has as a member yet.
bool LostItsVolume(const Scope& scope, const catalog::Group& group, const catalog::Member& member) {
  const Server* server = scope.At(member.address());
  if (server == nullptr || !server->status || server->status->role() != "passive" ||
      !server->status->cluster_id().empty()) {
    return false;
  }
  const auto& members = group.members();
  return std::none_of(members.begin(), members.end(), [&](const catalog::Member& other) {
    return other.uuid() == server->status->uuid();
  });
}

// More replicas are wanted than there were.
Outcome AddMissing(Scope& scope, const catalog::Group& group) {
  const auto& members = group.members();
  for (const Server* server : scope.Group(group.gid())) {
    const bool known = std::any_of(members.begin(), members.end(), [&](const auto& member) {
      return member.address() == server->address;
    });
    if (known) continue;
    Outcome wait =
        Wait("MembersUnavailable", fmt::format("{} becomes a member of its group", server->pod));
    if (!server->status) return wait;
    absl::Status status = scope.database.Add(group.gid(), server->address);
    return status.ok() ? wait : Retry("MembersUnavailable", status);
  }
  return Done();
}

Outcome ReplaceLost(Scope& scope, const catalog::Group& group) {
  for (const catalog::Member& member : group.members()) {
    if (!LostItsVolume(scope, group, member)) continue;
    absl::Status status = scope.database.Replace(group.gid(), member.id(), member.address());
    if (!status.ok()) return Retry("MembersUnavailable", status);
    return Wait("MembersUnavailable",
                fmt::format("the server at {} lost its data, and gets a copy of its group's",
                            member.address()));
  }
  return Done();
}

}  // namespace

// Each group makes one change at a time, and waits for no other group.
Outcome KeepMembers(Scope& scope) {
  Outcome worst;
  for (const catalog::Group* group : scope.AllGroups()) {
    if (!HasJoined(*group)) continue;
    const Outcome replaced = ReplaceLost(scope, *group);
    KeepWorse(replaced.done() ? AddMissing(scope, *group) : replaced, &worst);
  }
  return worst;
}

}  // namespace kdb::tasks
