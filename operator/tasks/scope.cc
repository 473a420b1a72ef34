#include "operator/tasks/scope.h"

#include <algorithm>
#include <set>

#include "operator/resources/names.h"
#include "operator/tasks/pods.h"
#include "pkg/base/log_trouble.h"

namespace kdb::tasks {
namespace {

constexpr uint64_t kMuchLag = 10'000;  // entries

}  // namespace

bool Scope::IsFounded() const {
  return std::any_of(servers.begin(), servers.end(), [](const Server& server) {
    return server.gid == 0 && server.status && !server.status->cluster_id().empty();
  });
}

std::vector<const Server*> Scope::Group(uint64_t gid) const {
  std::vector<const Server*> group;
  for (const Server& server : servers) {
    if (server.gid == gid) group.push_back(&server);
  }
  return group;
}

int Scope::Replicas(uint64_t gid) const {
  if (cluster.hibernate) return 0;
  return std::max(cluster.ServersOf(gid).replicas, static_cast<int>(Group(gid).size()));
}

std::vector<const catalog::Group*> Scope::AllGroups() const {
  if (!catalog) return {};
  std::vector<const catalog::Group*> groups{&catalog->meta()};
  for (const catalog::Group& group : catalog->groups()) groups.push_back(&group);
  return groups;
}

const catalog::Group* Scope::FindGroup(uint64_t gid) const {
  if (!catalog) return nullptr;
  if (gid == 0) return &catalog->meta();
  for (const catalog::Group& group : catalog->groups()) {
    if (group.gid() == gid) return &group;
  }
  return nullptr;
}

bool Scope::IsMember(const Server& server) const {
  const catalog::Group* group = FindGroup(server.gid);
  return group != nullptr &&
         std::any_of(group->members().begin(), group->members().end(),
                     [&](const auto& member) { return member.address() == server.address; });
}

bool Scope::MembersAreCertain(uint64_t gid) const {
  const catalog::Group* group = FindGroup(gid);
  if (group == nullptr) return false;
  std::set<uint64_t> listed;
  for (const catalog::Member& member : group->members()) listed.insert(member.id());
  bool led = false;
  for (const Server* server : Group(gid)) {
    if (!server->Leads()) continue;
    std::set<uint64_t> counted{server->status->member_id()};
    for (const auto& member : server->status->progress()) counted.insert(member.id());
    if (counted != listed) return false;
    led = true;
  }
  return led;
}

Gids Scope::VitalGroups() const {
  Gids vital = roster.core;
  if (catalog && !roster.founding && !roster.stands_by) {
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
  std::erase_if(objects, [&](const kube::Object& o) {
    return !gids.contains(GroupOfObject(*o)) || resources::IsOfBackups(*o) ||
           resources::IsPlaceholder(*o);
  });
  return objects;
}

std::vector<kube::Object> Scope::ObjectsNamingCluster(const kube::Kind& kind) const {
  std::vector<kube::Object> objects = store.All(kind);
  std::erase_if(objects, [&](const kube::Object& object) {
    return kube::NamespaceOf(*object) != cluster.ns || kube::IsDeleting(*object) ||
           kube::TextAt(*object, "/spec/cluster") != cluster.name;
  });
  std::stable_sort(objects.begin(), objects.end(), [](const auto& a, const auto& b) {
    return kube::TextAt(*a, "/metadata/creationTimestamp") <
           kube::TextAt(*b, "/metadata/creationTimestamp");
  });
  return objects;
}

kube::Object Scope::PodOf(const Server& server) const {
  return store.Get(kube::kPod, cluster.ns, server.pod);
}

kube::Object Scope::ClaimOf(const Server& server) const {
  return store.Get(kube::kVolumeClaim, cluster.ns, resources::ClaimName(server.pod));
}

bool Scope::LosesVolume(const Server& server) const {
  const kube::Object claim = ClaimOf(server);
  return claim != nullptr && kube::IsDeleting(*claim) && PodOf(server) != nullptr;
}

kube::Object Scope::SetOf(uint64_t gid) const {
  return store.Get(kube::kStatefulSet, cluster.ns, resources::ServersName(cluster, gid));
}

std::vector<kube::Object> Scope::ProxyPods() const {
  std::vector<kube::Object> pods = store.Of(kube::kPod, cluster.ns, cluster.name);
  std::erase_if(pods, [](const kube::Object& pod) {
    return kube::LabelOf(*pod, resources::kComponentLabel) != "proxy" || HasEnded(*pod);
  });
  return pods;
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

bool Scope::Votes(const Server& server) const {
  const kube::Object pod = PodOf(server);
  if (pod == nullptr || kube::IsDeleting(*pod) || server.IsQuarantined() || !Lag(server)) {
    return false;
  }
  for (const Server* leader : Group(server.gid)) {
    if (!leader->Leads()) continue;
    for (const shardpb::MemberStatus& member : leader->status->progress()) {
      if (member.id() == server.status->member_id() && member.learner()) return false;
    }
  }
  return true;
}

bool Scope::KeepsUp(const Server& server) const {
  return Votes(server) && Lag(server).value_or(kMuchLag) < kMuchLag &&
         !NamesTrouble(server.status->trouble(), kNoProgress);
}

bool Scope::IsWell(const Server& server) const {
  const kube::Object pod = PodOf(server);
  return pod != nullptr && IsReady(*pod) && KeepsUp(server);
}

}  // namespace kdb::tasks
