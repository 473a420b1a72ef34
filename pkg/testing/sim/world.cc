#include "pkg/testing/sim/world.h"

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"

namespace kdb::sim {
namespace {

constexpr size_t kMaxProblems = 20;

}  // namespace

World::World(const Scenario& scenario, bool print_trace)
    : scenario(scenario),
      loop(scenario.seed + 1),
      network(loop, scenario.seed + 2),
      trace(loop, print_trace) {
  network.SetOptions(scenario.calm);
  slots.portion_slots = scenario.mover.portion_slots;
}

void World::Problem(std::string what) {
  trace.Note("PROBLEM", "{}", what);
  if (problems.size() < kMaxProblems) problems.push_back(std::move(what));
}

bool World::Require(bool holds, const char* what) {
  if (!holds) Problem(what);
  return holds;
}

GroupWatch& World::Watch(testing::EndpointId machine, uint64_t gid, uint64_t member) {
  if (machine >= kFirstDiskCopy) return copy_watches_[machine];
  return watches_[{gid, gid == 0 ? *std::prev(first_meta_ids.upper_bound(member)) : 0}];
}

void World::SeenCatalog(const catalog::Catalog& seen) {
  const std::string bytes = seen.SerializeAsString();
  const auto [it, fresh] = catalogs_.try_emplace(seen.version(), bytes);
  KDB_CHECK(fresh || it->second == bytes, "there are two catalogs of version {}", seen.version());
  if (fresh) catalogs.Add(bytes.size());
  if (seen.version() > catalog.version()) catalog = seen;
}

bool World::IsRetired(uint64_t gid) const {
  return std::binary_search(catalog.retired().begin(), catalog.retired().end(), gid);
}

SimServer* World::HostAt(const std::string& address) const {
  auto it = hosts.find(address);
  return it == hosts.end() ? nullptr : it->second;
}

}  // namespace kdb::sim
