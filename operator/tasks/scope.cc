#include "operator/tasks/scope.h"

#include <algorithm>

#include "operator/tasks/pods.h"

namespace kdb::tasks {
namespace {

constexpr uint64_t kMuchLag = 10'000;  // entries

}  // namespace

std::vector<const Server*> Scope::Group(uint64_t gid) const {
  std::vector<const Server*> group;
  for (const Server& server : servers) {
    if (server.gid == gid) group.push_back(&server);
  }
  return group;
}

std::vector<const catalog::Group*> Scope::AllGroups() const {
  if (!catalog) return {};
  std::vector<const catalog::Group*> groups{&catalog->meta()};
  for (const catalog::Group& group : catalog->groups()) groups.push_back(&group);
  return groups;
}

const catalog::Group* Scope::FindGroup(uint64_t gid) const {
  if (!catalog) return nullptr;
  for (const catalog::Group& group : catalog->groups()) {
    if (group.gid() == gid) return &group;
  }
  return nullptr;
}

Gids Scope::VitalGroups() const {
  Gids vital = roster.core;
  if (catalog && !roster.founding) {
    vital = SlotOwners(*catalog);
    vital.insert(catalog->wanted().begin(), catalog->wanted().end());
  }
  vital.insert(0);
  return vital;
}

size_t Scope::SlotsLeft() const {
  size_t slots = 0;
  if (!catalog) return slots;
  for (const catalog::Move& move : catalog->moves()) slots += move.slots_size();
  return slots;
}

std::vector<kube::Object> Scope::ObjectsOf(const kube::Kind& kind, const Gids& gids) const {
  std::vector<kube::Object> objects = store.Of(kind, cluster.ns, cluster.name);
  std::erase_if(objects, [&](const kube::Object& o) { return !gids.contains(GroupOfObject(*o)); });
  return objects;
}

kube::Object Scope::PodOf(const Server& server) const {
  return store.Get(kube::kPod, cluster.ns, server.pod);
}

const Server* Scope::At(const std::string& address) const {
  for (const Server& server : servers) {
    if (server.address == address) return &server;
  }
  return nullptr;
}

std::optional<uint64_t> Scope::Lag(const Server& server) const {
  if (!server.status) return std::nullopt;
  for (const Server* leader : Group(server.gid)) {
    if (!leader->Leads()) continue;
    if (leader == &server) return 0;
    for (const shardpb::MemberStatus& member : leader->status->progress()) {
      if (member.id() != server.status->member_id()) continue;
      return leader->status->last_index() - std::min(leader->status->last_index(), member.match());
    }
  }
  return std::nullopt;
}

bool Scope::IsWell(const Server& server) const {
  const kube::Object pod = PodOf(server);
  return pod != nullptr && IsReady(*pod) && Lag(server).value_or(kMuchLag) < kMuchLag;
}

}  // namespace kdb::tasks
