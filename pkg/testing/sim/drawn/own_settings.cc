#include "pkg/testing/sim/drawn/own_settings.h"

#include <algorithm>

namespace kdb::sim {
namespace {

size_t AnySize(Random& random, std::initializer_list<size_t> sizes) {
  return sizes.begin()[random.Uniform(sizes.size())];
}

// The wide MSETs of moves and the large keys of queues and of the bank must fit, and so must a
// worker's pending entries.
size_t LeastOpMemory(const Scenario& scenario) {
  if (scenario.queues) return 16 << 20;
  if (scenario.has_bank() || scenario.rescue) return 1 << 20;
  if (scenario.has_deliveries() || scenario.moves) return 256 << 10;
  return scenario.copies ? 32 << 10 : 0;
}

}  // namespace

OwnSettings OwnSettings::Draw(const Scenario& scenario, Random& random) {
  OwnSettings own{.replica = scenario.replica, .apply_delay = scenario.apply_delay};
  kv::LocalSettings& local = own.replica.shard.local;
  if (scenario.own_settings) {
    local.op_memory = std::max(AnySize(random, {8 << 10, 24 << 10, 128 << 10, SIZE_MAX}),
                               LeastOpMemory(scenario));
  }
  // Backups need the default rules, so only op-memory can make a copy take steps.
  if (scenario.copies && scenario.backups) local.op_memory = LeastOpMemory(scenario);
  own.replica.raft.lease_reads = scenario.leases;
  if (!scenario.own_settings) return own;
  local.max_dirty_bytes = AnySize(random, {local.max_dirty_bytes, 16 << 20});
  own.replica.raft.log_cache_bytes = AnySize(random, {1 << 12, 32 << 20});
  own.replica.lookups.min_keys = AnySize(random, {0, 0, 0, 500'000});
  own.replica.lookups.file_bytes = AnySize(random, {1 << 10, 1 << 20});
  own.replica.hash_check.bytes_per_second = AnySize(random, {0, 1 << 20});
  own.buffer_bytes = AnySize(random, {24 << 10, 48 << 10, 256 << 10});
  own.key_cache_bytes = AnySize(random, {0, 32 << 10, 32 << 10, 256 << 10});
  own.value_cache_bytes = AnySize(random, {0, 16 << 10, 16 << 10, 256 << 10});
  if (random.OneIn(3)) own.apply_delay = std::chrono::milliseconds(random.Uniform(20));
  if (scenario.leases && random.OneIn(5)) own.replica.raft.lease_reads = false;
  return own;
}

}  // namespace kdb::sim
