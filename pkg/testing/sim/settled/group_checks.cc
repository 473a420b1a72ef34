#include "pkg/testing/sim/settled/group_checks.h"

#include <algorithm>

#include "pkg/hashcheck/state_hasher.h"
#include "pkg/meta/catalog_rules.h"

namespace kdb::sim {
namespace {

// A member that was away may have to fetch a snapshot, at a hundred kilobytes a second.
constexpr std::chrono::seconds kSettleLimit{30};

bool CatalogKnows(const ServerGroup& meta, const ServerGroup& group,
                  const raftnode::Membership& members) {
  const SimServer* leader = meta.leader();
  if (leader == nullptr) return false;
  const catalog::Catalog& catalog = leader->meta()->state()->catalog();
  const catalog::Group* known =
      group.gid() == 0 ? &catalog.meta() : meta::FindGroup(*leader->meta()->state(), group.gid());
  return std::equal(known->members().begin(), known->members().end(), members.members.begin(),
                    members.members.end(), [](const catalog::Member& a, const auto& b) {
                      return a.SerializeAsString() == b.second.SerializeAsString();
                    });
}

}  // namespace

bool AwaitReady(World& world, const ServerGroup& group, const raftnode::Membership& members) {
  auto is_ready = [](SimMember* member) {
    return member->group().Ready(member->node().Status(), 0).ok();
  };
  auto ready = [&] {
    return world.IsRetired(group.gid()) ||
           (group.leader() != nullptr && std::ranges::all_of(group.Running(members), is_ready));
  };
  return world.Require(world.loop.RunUntil(ready, kSettleLimit), "a member did not become ready");
}

void CheckMembers(World& world, const ServerGroup& group, const raftnode::Membership& members,
                  const ServerGroup& meta) {
  if (world.IsRetired(group.gid())) return;
  auto quiet = [&] { return group.OthersAreQuiet(members); };
  world.Require(world.loop.RunUntil(quiet, kSettleLimit), "a member that was removed serves still");
  auto known = [&] { return CatalogKnows(meta, group, members); };
  world.Require(world.loop.RunUntil(known, kSettleLimit), "the catalog has other members");
}

void CheckReplicasAgree(World& world, const ServerGroup& group,
                        const raftnode::Membership& members) {
  auto settled = [&] { return world.IsRetired(group.gid()) || group.Settled(members); };
  if (!world.Require(world.loop.RunUntil(settled, kSettleLimit), "the replicas did not catch up"))
    return;
  if (world.IsRetired(group.gid())) return;
  std::vector<uint64_t> digests;
  for (SimMember* member : group.Running(members)) {
    absl::StatusOr<uint64_t> digest = hashcheck::StateDigest(member->engine());
    if (!world.Require(digest.ok(), "a state cannot be read")) return;
    digests.push_back(*digest);
  }
  bool same = std::all_of(digests.begin(), digests.end(),
                          [&](uint64_t digest) { return digest == digests.front(); });
  world.Require(same, "the replicas' states differ");
}

}  // namespace kdb::sim
