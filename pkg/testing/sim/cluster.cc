#include "pkg/testing/sim/cluster.h"

#include <algorithm>

#include "pkg/base/check.h"
#include "pkg/meta/catalog_checks.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/slot.h"
#include "pkg/testing/sim/floor/old_cluster.h"
#include "pkg/testing/sim/meta_member.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kBootLimit{30'000};

}  // namespace

Cluster::Cluster(World& world) : world_(world) {
  const Scenario& scenario = world.scenario;
  int number = 1;
  for (int gid = 0; gid <= scenario.shards; ++gid) {
    const int members = gid == 0 ? scenario.metas : scenario.servers;
    groups_.push_back(std::make_unique<ServerGroup>(world, static_cast<uint64_t>(gid), number,
                                                    members, scenario.spare_servers));
    number += members + scenario.spare_servers;
    for (const auto& server : groups_.back()->servers()) {
      servers_.push_back(server.get());
      (gid == 0 ? world.meta_seeds : world.kv_seeds).push_back(server->address());
    }
  }
  Bootstrap();
  StartOperators();
  for (int i = 1; i <= scenario.proxies; ++i) {
    proxies_.push_back(std::make_unique<SimProxy>(world, i));
  }
}

ServerGroup& Cluster::AddGroup(int members) {
  const int number = static_cast<int>(servers_.size()) + 1;
  groups_.push_back(std::make_unique<ServerGroup>(world_, groups_.size(), number, members, 0));
  for (const auto& server : groups_.back()->servers()) servers_.push_back(server.get());
  return *groups_.back();
}

// Equal shares of the slots.
void Cluster::StartOperators() {
  const Scenario& scenario = world_.scenario;
  const auto shards = static_cast<uint32_t>(scenario.shards);
  const auto owners = static_cast<uint32_t>(
      std::max(1, scenario.shards - (scenario.moves ? scenario.empty_shards : 0)));
  const auto first_slot = [owners](uint32_t i) {
    return std::min(i, owners) * shard::kSlots / owners;
  };
  for (uint32_t i = 0; i < shards; ++i) {
    const ServerGroup& group = *groups_[i + 1];
    operators_.push_back(
        std::make_unique<Operator>(world_, GroupPlan{.gid = group.gid(),
                                                     .addresses = group.birthplaces(),
                                                     .first_slot = first_slot(i),
                                                     .end_slot = first_slot(i + 1)}));
  }
}

void Cluster::Bootstrap() {
  if (world_.old_cluster != nullptr) world_.old_cluster->PrepareMeta(meta());
  catalog::BirthCertificate birth;
  birth.set_cluster_id("simulation");
  birth.add_hash_seed(world_.scenario.seed);
  birth.add_hash_seed(~world_.scenario.seed);
  for (const std::string& address : meta().birthplaces()) {
    catalog::Member& member = *birth.add_members();
    member.set_id(static_cast<uint64_t>(birth.members_size()));
    member.set_uuid(world_.HostAt(address)->identity().uuid);
    member.set_address(address);
  }
  for (const std::string& address : meta().birthplaces()) {
    const absl::Status born = world_.HostAt(address)->AcceptBirth(birth);
    KDB_CHECK(born.ok(), "{}", born.ToString());
  }
}

bool Cluster::Boot() {
  constexpr std::chrono::milliseconds kLookEvery{200};
  const auto limit = kBootLimit + kBootLimit * world_.scenario.shards / 32;
  for (auto left = limit; left > kLookEvery; left -= kLookEvery) {
    if (world_.loop.RunUntil([this] { return OwnsAllSlots() && AllRun(); }, kLookEvery)) {
      return true;
    }
    if (left > limit - kBootLimit / 2 && world_.loop.random().OneIn(8)) EndMetaLeader();
  }
  return false;
}

// The next one goes on where it fell.
void Cluster::EndMetaLeader() {
  SimServer* leader = meta().leader();
  if (leader == nullptr) return;
  leader->Stop(static_cast<End>(world_.loop.random().Uniform(3)));
  world_.loop.After(std::chrono::milliseconds(world_.loop.random().Uniform(1000)),
                    [leader] { leader->Start(); });
}

bool Cluster::AllRun() const {
  return std::all_of(groups_.begin(), groups_.end(), [this](const auto& group) {
    const std::vector<std::string> members = group->birthplaces();
    return std::all_of(members.begin(), members.end(), [this](const std::string& address) {
      const SimServer& server = *world_.HostAt(address);
      return server.member() != nullptr || server.awaits_old_data();
    });
  });
}

bool Cluster::OwnsAllSlots() const {
  const SimServer* leader = groups_.front()->leader();
  if (leader == nullptr) return false;
  const metalog::State& state = *leader->meta()->state();
  uint32_t slots = 0;
  for (const catalog::SlotRange& range : state.catalog().slots()) {
    slots += range.last() - range.first() + 1;
  }
  const auto& groups = state.catalog().groups();
  const auto joined = std::count_if(groups.begin(), groups.end(), shard::HasJoined);
  return slots == shard::kSlots && joined == world_.scenario.shards && state.assignments().empty();
}

}  // namespace kdb::sim
