// For the random test: the settings that a seed draws.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <string>

#include "pkg/rounds/random/cluster_test.h"
#include "pkg/rounds/random/hauler_test.h"
#include "pkg/rounds/random/link_test.h"
#include "pkg/routing/router.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/testing/sim/order/workload.h"

namespace kdb::rounds::random_test {

struct Trouble {
  size_t groups = 3;
  bool outages = false;  // broken links, busy groups, elections and expired sessions
  bool moves = false;
  bool large_values = false;  // of haulers, with tiny pages and chunks
};

struct RunSetup {
  RunSetup(uint64_t seed, Trouble trouble) : seed(seed), trouble(trouble) {
    Random random(~seed);
    DrawCluster(random);
    router.strict_order = random.OneIn(4);
    router.atomic_multi_key = !random.OneIn(8);
    router.ordered_deletes = seed % 10 != 0;
    router.try_pauses = {.first = 1, .longest = 2};  // a run has few calls of a script
    if (random.OneIn(3)) sizes.wide_entry = 600;
    if (random.OneIn(20)) sizes.shared_family = 1000;
    if (trouble.groups == 1 && seed % 5 == 0) sizes.shared_family = 1200;  // too many for a round
    if (random.OneIn(2)) reply_room = 40 << 10;
    if (random.OneIn(2)) links.stalls = 30;
    if (random.OneIn(2)) links.full_read = 2 + random.Uniform(10);
    if (!trouble.outages) return;
    links.breaks = 20 + random.Uniform(400);
    links.busy = 5 + random.Uniform(100);
    router.max_batch_ops = 1 + random.Uniform(20);
    router.deadline = std::chrono::milliseconds(random.OneIn(4) ? 3000 : 400);
  }

  std::string ToText() const {
    return fmt::format("KDB_SEED={} (levels {}, {} owners, strict_order={}, atomic_multi_key={})",
                       seed, fmt::join(cluster.levels, " "), cluster.owners, router.strict_order,
                       router.atomic_multi_key);
  }

  uint64_t seed;
  Trouble trouble;
  ClusterShape cluster;
  LinkFaults links;
  routing::RouterOptions router;
  size_t reply_room = 64 << 20;
  order::KeySizes sizes;
  order::WorkloadOptions workload{.digests = true};

 private:
  void DrawCluster(Random& random) {
    const uint64_t age = random.Uniform(8);
    constexpr uint32_t kOld = shard::kFloor.groups, kNew = kv::kApplyLevel;
    cluster.levels.assign(trouble.groups, age < 3 ? kOld : kNew);
    // One group is the first to rise after a finalization, or the last.
    if (age == 2) cluster.levels[seed % trouble.groups] = kNew;
    if (age == 3) cluster.levels[seed % trouble.groups] = kOld;
    if (trouble.large_values) cluster.rules.limits = Hauler::kLimits;
    const bool grows = trouble.moves && random.OneIn(2);
    cluster.owners = grows ? 1 + random.Uniform(trouble.groups - 1) : trouble.groups;
    cluster.late_catalogs = random.OneIn(2);
    if (random.OneIn(3)) cluster.rules.batch_budget_bytes = 2000;  // groups defer many ops
  }
};

}  // namespace kdb::rounds::random_test
