#include "operator/tasks/roster.h"

#include <algorithm>
#include <charconv>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "operator/resources/names.h"
#include "operator/tasks/objects.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/rescues.h"
#include "pkg/shard/slot.h"

namespace kdb::tasks {
namespace {

void CollectGroups(const api::Cluster& cluster, const kube::Store& store, const kube::Kind& kind,
                   Gids* gids) {
  for (const kube::Object& object : store.Of(kind, cluster.ns, cluster.name)) {
    if (const uint64_t gid = GroupOfObject(*object); gid != 0) gids->insert(gid);
  }
}

bool IsKept(const api::Cluster& cluster, const kube::Json& claim) {
  return kube::TextAt(claim, "/metadata/creationTimestamp") < cluster.created &&
         !kube::IsDeleting(claim) && kube::TextAt(claim, "/status/phase") == "Bound" &&
         !IsAbandoned(claim);
}

// False for a group that somebody joined by hand from servers elsewhere.
bool RunsInOurPods(const api::Cluster& cluster, const catalog::Group& group) {
  const std::string prefix = resources::ServersName(cluster, group.gid()) + "-";
  return std::any_of(group.members().begin(), group.members().end(),
                     [&](const auto& member) { return member.address().starts_with(prefix); });
}

bool AllSlotsAreOwned(const catalog::Catalog& catalog) {
  size_t owned = 0;
  for (const catalog::SlotRange& range : catalog.slots()) owned += range.last() - range.first() + 1;
  return owned == shard::kSlots;
}

// Claims count too: a new group must not start on volumes that an earlier one left.
uint64_t HighestId(const catalog::Catalog& catalog, const GroupObjects& objects) {
  uint64_t highest = 0;
  for (const catalog::Group& group : catalog.groups()) highest = std::max(highest, group.gid());
  for (uint64_t gid : catalog.retired()) highest = std::max(highest, gid);
  for (const Gids* gids : {&objects.sets, &objects.others, &objects.claims}) {
    if (!gids->empty()) highest = std::max(highest, *gids->rbegin());
  }
  return highest;
}

}  // namespace

uint64_t GroupOfObject(const kube::Json& object) {
  const kube::Json& labels = kube::PartAt(object, "/metadata/labels");
  const std::string text = labels.is_object() ? labels.value(api::kGroupLabel, "") : "";
  uint32_t gid = 0;  // narrower than an id, so that no label can exhaust the ids
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), gid);
  return error == std::errc() && end == text.data() + text.size() ? gid : 0;
}

GroupObjects FindGroupObjects(const api::Cluster& cluster, const kube::Store& store) {
  GroupObjects objects;
  CollectGroups(cluster, store, kube::kStatefulSet, &objects.sets);
  CollectGroups(cluster, store, kube::kService, &objects.others);
  CollectGroups(cluster, store, kube::kDisruptionBudget, &objects.others);
  CollectGroups(cluster, store, kube::kVolumeClaim, &objects.claims);
  for (const kube::Object& service : store.Of(kube::kService, cluster.ns, cluster.name)) {
    if (IsOwned(cluster, *service)) objects.in_use.insert(GroupOfObject(*service));
  }
  for (const kube::Object& pod : store.Of(kube::kPod, cluster.ns, cluster.name)) {
    const auto claim =
        store.Get(kube::kVolumeClaim, cluster.ns, resources::ClaimName(kube::NameOf(*pod)));
    // The store lacks a claim without our labels, but a pod gets no node without its claim.
    const bool has_claim = claim != nullptr ? !kube::IsDeleting(*claim)
                                            : !kube::TextAt(*pod, "/spec/nodeName").empty();
    // Nothing would stop a pod without a StatefulSet, and it keeps a deleted claim's data.
    const bool runs_alone = kube::PartAt(*pod, "/metadata/ownerReferences").empty() &&
                            kube::TextAt(*pod, "/status/phase") == "Running";
    if ((has_claim || runs_alone) && !kube::IsDeleting(*pod))
      objects.in_use.insert(GroupOfObject(*pod));
  }
  objects.in_use.erase(0);
  objects.others.insert(objects.in_use.begin(), objects.in_use.end());
  for (const kube::Object& claim : store.Of(kube::kVolumeClaim, cluster.ns, cluster.name)) {
    if (IsKept(cluster, *claim)) objects.kept.insert(GroupOfObject(*claim));
  }
  objects.kept.erase(0);
  return objects;
}

Gids KeptGroupsByName(const api::Cluster& cluster, const kube::Json& claims) {
  Gids gids;
  for (const kube::Json& claim : claims) {
    // The name ends with the group's id and the pod's ordinal.
    const std::string name = kube::NameOf(claim);
    const std::vector<absl::string_view> words = absl::StrSplit(name, '-');
    uint32_t gid = 0;
    int ordinal = 0;
    if (words.size() >= 2 && absl::SimpleAtoi(words.end()[-2], &gid) &&
        absl::SimpleAtoi(words.back(), &ordinal) && IsKept(cluster, claim) &&
        name == resources::ClaimName(resources::PodName(cluster, gid, ordinal))) {
      gids.insert(gid);
    }
  }
  return gids;
}

Roster RosterBeforeFounding(const api::Cluster& cluster, const GroupObjects& objects) {
  Roster roster{.founding = true, .waiting = objects.sets};
  for (int gid = 1; gid <= cluster.shard_groups; ++gid) roster.chosen.insert(gid);
  roster.core = roster.chosen;
  return roster;
}

// A StatefulSet is missing while it is made anew.
Roster RosterWithoutCatalog(const GroupObjects& objects) {
  Roster roster{.core = objects.sets};
  roster.core.insert(objects.in_use.begin(), objects.in_use.end());
  return roster;
}

Roster RosterOf(const api::Cluster& cluster, const catalog::Catalog& catalog,
                const GroupObjects& objects) {
  Roster roster{.founding = !AllSlotsAreOwned(catalog), .waiting = objects.sets};
  roster.waiting.insert(objects.others.begin(), objects.others.end());
  for (uint64_t gid : catalog.retired()) {
    const bool has_objects = roster.waiting.erase(gid) > 0 || objects.claims.contains(gid);
    if (has_objects && !shard::IsAbandoned(catalog, gid)) roster.retired.insert(gid);
  }
  Gids staying, leaving;
  for (const catalog::Group& group : catalog.groups()) {
    roster.waiting.erase(group.gid());
    if (!RunsInOurPods(cluster, group)) continue;
    if (!shard::HasJoined(group) && group.state() != catalog::Group::ABANDONED) {
      roster.waiting.insert(group.gid());
      continue;
    }
    roster.core.insert(group.gid());
    (group.state() == catalog::Group::LEAVING ? leaving : staying).insert(group.gid());
  }
  const auto count = static_cast<size_t>(cluster.shard_groups);
  for (const Gids* candidates : {&staying, &leaving, &roster.waiting}) {
    for (uint64_t gid : *candidates) {
      if (!roster.founding && cluster.HasOtherArchitecture(gid)) continue;
      if (roster.chosen.size() < count) roster.chosen.insert(gid);
    }
  }
  roster.unused_id = HighestId(catalog, objects) + 1;
  for (uint64_t gid = roster.unused_id; roster.chosen.size() < count; ++gid) {
    roster.chosen.insert(gid);
    roster.fresh.insert(gid);
  }
  if (roster.founding) roster.core.insert(roster.chosen.begin(), roster.chosen.end());
  return roster;
}

Roster RosterOfStandby(const catalog::Catalog& catalog, const GroupObjects& objects) {
  Roster roster{.stands_by = true, .waiting = objects.sets};
  for (const catalog::Group& group : catalog.groups()) {
    if (!shard::HasJoined(group)) continue;
    roster.core.insert(group.gid());
    roster.waiting.erase(group.gid());
  }
  roster.chosen = roster.core;
  roster.unused_id = HighestId(catalog, objects) + 1;
  return roster;
}

Gids SlotOwners(const catalog::Catalog& catalog) {
  Gids owners;
  for (const catalog::SlotRange& range : catalog.slots()) owners.insert(range.gid());
  return owners;
}

Gids RescuedGroups(const catalog::Catalog& catalog) {
  Gids rescued;
  for (const uint64_t gid : catalog.retired()) {
    if (shard::IsAbandoned(catalog, gid)) rescued.insert(gid);
  }
  return rescued;
}

}  // namespace kdb::tasks
