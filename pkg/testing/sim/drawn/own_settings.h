// The settings of one life of a kv server. None of them may change what its log entries do.
#pragma once

#include "pkg/base/random.h"
#include "pkg/testing/sim/scenario.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::sim {

struct OwnSettings {
  // In a scenario without `own_settings`, every server gets the scenario's, and `random` is unused.
  static OwnSettings Draw(const Scenario& scenario, Random& random);

  server::KvReplicaOptions replica;
  size_t buffer_bytes = 48 << 10;  // full after some hundred commands
  size_t key_cache_bytes = 32 << 10;
  size_t value_cache_bytes = 16 << 10;
  // A longer delay puts more entries into a round.
  testing::SimLoop::Duration apply_delay{};
};

}  // namespace kdb::sim
