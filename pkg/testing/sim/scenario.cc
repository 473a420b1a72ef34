#include "pkg/testing/sim/scenario.h"

#include "pkg/base/random.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/testing/sim/expiry/clock_run.h"

namespace kdb::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

template <typename T>
T OneOf(Random& random, std::initializer_list<T> choices) {
  return choices.begin()[random.Uniform(choices.size())];
}

server::KvReplicaOptions DrawReplica(Random& random) {
  server::KvReplicaOptions options = ReplicaDefaults();
  options.raft.wal.segment_bytes = OneOf<uint64_t>(random, {1 << 14, 1 << 16, 1 << 20});
  options.raft.wal.spare_segments = OneOf(random, {0, 2});
  options.raft.log_cache_bytes = OneOf<size_t>(random, {1 << 12, 32 << 20});
  options.raft.flush_log_bytes = OneOf<size_t>(random, {1 << 12, 1 << 15, 32 << 20});
  options.raft.flush_interval = OneOf(random, {seconds(1), seconds(5), seconds(120)});
  if (random.OneIn(2)) {
    // Who is away for a moment is behind the log, and has to fetch a snapshot.
    options.raft.wal.segment_bytes = 1 << 14;
    options.raft.flush_log_bytes = 1 << 12;
    options.raft.log_keep_bytes = 0;
    options.raft.log_step_bytes = 1;
    options.raft.log_hold_bytes = OneOf<size_t>(random, {1 << 14, 1 << 30});
  }
  options.shard.rules.session_window_batches = OneOf<size_t>(random, {2, 4, 64});
  options.shard.rules.session_window_bytes = OneOf<size_t>(random, {64, 4 << 20});
  options.expiry.keys_every = OneOf(random, {milliseconds(100), milliseconds(5000)});
  if (random.OneIn(3)) {
    options.expiry.session_silence = OneOf(random, {milliseconds(500), milliseconds(1500)});
    options.expiry.sessions_every = milliseconds(200);
  }
  return options;
}

routing::RouterOptions DrawRouter(Random& random) {
  routing::RouterOptions options;
  options.deadline = OneOf(random, {milliseconds(700), milliseconds(3000), milliseconds(10'000)});
  options.max_batch_ops = OneOf<size_t>(random, {1, 3, 512});
  return options;
}

// Small portions and ops make many steps out of little data.
void DrawMoves(Random& random, Scenario& s) {
  s.moves = random.OneIn(4);
  if (s.moves) {
    s.shards = OneOf(random, {2, 3});
    s.empty_shards = OneOf(random, {0, 1});
    s.quiet = false;
  }
  s.flushes = random.OneIn(3) && s.moves;
  s.move_gap = OneOf(random, {milliseconds(200), milliseconds(700)});
  s.mover.portion_slots = OneOf<size_t>(random, {24, 64, 512});
  s.mover.op_bytes = OneOf<size_t>(random, {100, 256 << 10});
  s.mover.freeze_records = OneOf<size_t>(random, {2, 1000});
  s.mover.freeze_limit = OneOf(random, {milliseconds(100), milliseconds(500)});
  s.replica.shard.local.max_dirty_bytes = OneOf<size_t>(random, {4 << 10, 16 << 20});
}

void DrawVariety(Random& random, Scenario& s) {
  s.drawn = !random.OneIn(4) && !s.quiet;
  s.newer = s.drawn && s.seed > 1000;  // the mutants depend on the runs of the first seeds
  s.lulls = random.OneIn(3) && s.drawn;
  if (s.lulls) s.replica.expiry.keys_every = milliseconds(100);
  s.own_settings = !random.OneIn(4) || s.lulls;
  s.old_level = static_cast<uint32_t>(random.Uniform(shard::kFloor.groups));
}

// With the shortest lease, writers change a source between two steps of its copy.
void DrawCopies(Random& random, Scenario& s) {
  s.copies = random.OneIn(4) && !s.quiet;
  if (!s.copies) return;
  exec::Limits& limits = s.replica.shard.rules.limits;
  limits.work_per_step = OneOf<int64_t>(random, {300, 1000});
  limits.elements_at_once = 2;
  limits.copy_lease_ms = OneOf<int64_t>(random, {3, 100, 3000});
  random.Next();  // the mutants depend on the later draws of the first seeds
}

// In strict order a pipeline takes many round trips, which must fit into the deadline.
void DrawOrder(Random& random, Scenario& s) {
  s.order = s.bank && (!s.has_tiny_batches() || random.OneIn(2));
  s.router.strict_order = s.order && s.router.deadline >= seconds(3) && random.OneIn(2);
}

// It has a stream of its own, so that the other draws do not depend on it.
Scenario DrawTtls(Scenario s) {
  Random random(s.seed + 9);
  s.ttls = s.seed > 2000;  // the mutants depend on the runs of the first seeds
  if (!s.ttls || !random.OneIn(6)) return s;
  s.clock_case =
      OneOf(random, {ClockCase::kSlowMember, ClockCase::kGroupAhead, ClockCase::kGroupAhead,
                     ClockCase::kSteps, ClockCase::kSteps, ClockCase::kOutage});
  return FitToClockCase(std::move(s));
}

}  // namespace

server::KvReplicaOptions ReplicaDefaults() {
  server::KvReplicaOptions options;
  options.hash_check = {.every = seconds(2), .bytes_per_second = 1 << 20};
  // Lists grow out of their heads.
  options.shard.rules.limits.max_head_value_bytes = 100;
  options.shard.rules.limits.chunk_bytes = 64;
  options.lookups = {.min_keys = 0, .write_bytes = 64, .file_bytes = 1 << 10};
  return options;
}

Scenario Scenario::FromSeed(uint64_t seed) {
  Random random(seed);
  Scenario s;
  s.seed = seed;
  s.proxies = OneOf(random, {1, 2, 2});
  s.clients_per_proxy = OneOf(random, {2, 3, 4});
  s.quiet = random.OneIn(6);
  s.pipeline = OneOf(random, {1, 3, 8});
  s.think = OneOf(random, {milliseconds(5), milliseconds(20), milliseconds(60)});
  // Each with the same chance as not, but never none.
  while (s.faults.empty()) {
    for (int i = 0; i < kFaults; ++i) {
      if (random.OneIn(2)) s.faults.push_back(static_cast<Fault>(i));
    }
  }
  s.fault_gap = OneOf(random, {milliseconds(150), milliseconds(500), milliseconds(1500)});
  s.fault_time = seconds(6 + random.Uniform(7));
  s.calm.max_delay = OneOf(random, {microseconds(500), microseconds(5000)});
  s.shards = OneOf(random, {1, 1, 1, 2});
  s.spare_servers = OneOf(random, {0, 1, 2});
  s.apply_delay = OneOf(random, {microseconds(200), microseconds(5000)});
  s.replica = DrawReplica(random);
  s.value_bytes = OneOf<size_t>(random, {0, 0, 500});
  s.snapshot_bytes_per_second = OneOf<uint64_t>(random, {0, 100'000});
  s.snapshot_part_bytes = OneOf<uint32_t>(random, {1 << 9, 1 << 12, 256 << 10});
  s.router = DrawRouter(random);
  s.upgrades = random.OneIn(4);
  DrawMoves(random, s);
  s.replica.shard.rules.batch_budget_bytes = OneOf<size_t>(random, {500, 4 << 20, 4 << 20});
  s.queues = random.OneIn(3) && !s.quiet;
  s.replica.shard.rules.limits.page_bytes = OneOf<size_t>(random, {48, 128, 1 << 10});
  DrawVariety(random, s);
  DrawCopies(random, s);
  s.rounds = true;
  s.bank = random.OneIn(2) && s.shards > 1 && !s.quiet && !s.flushes;
  s.conditions = s.bank && s.seed > 1000;     // the mutants depend on the runs of the first seeds
  s.leases = random.OneIn(3) && seed > 1500;  // the mutants depend on the runs of the first seeds
  if (seed > 1500) DrawOrder(random, s);
  s.cold = seed > 1500 && random.OneIn(3);
  s.rollbacks = random.OneIn(6) && seed > 2000;
  if (random.OneIn(2)) s.finalize_after = OneOf(random, {seconds(0), seconds(3)});
  s.mover.catch_up_bytes = OneOf<size_t>(random, {20, 200, 2 << 20});
  s.mover.precious_bytes = OneOf<size_t>(random, {0, 8 << 20});
  if (seed > 1500 && seed % 2 == 0) s.replica.hash_check.range_bytes = 1 + seed % 5 * 5000;
  s.deliveries = random.OneIn(3) && seed > 2000 && !s.quiet;
  return DrawTtls(std::move(s));
}

Scenario Scenario::WithRescue() const {
  Random random(~seed);
  Scenario s = *this;
  s.rescue = s.rounds = true;
  s.clock_case = ClockCase::kNone;
  s.metas = Scenario().metas;
  s.quiet = s.upgrades = s.flushes = s.queues = s.drawn = s.lulls = s.copies = s.bank = false;
  s.rollbacks = s.deliveries = s.order = s.router.strict_order = false;
  std::erase(s.faults, Fault::kClock);
  if (s.faults.empty()) s.faults.push_back(Fault::kKill);
  s.fault_gap = OneOf(random, {milliseconds(500), milliseconds(1500)});
  s.shards = OneOf(random, {2, 3});
  s.servers = OneOf(random, {3, 3, 3, 3, 3, 3, 5, 1});
  s.empty_shards = 0;
  s.think = OneOf(random, {milliseconds(10), milliseconds(30)});
  s.router.deadline = OneOf(random, {milliseconds(700), milliseconds(3000)});
  s.backups = random.OneIn(3);
  s.lost_groups = OneOf(random, {1, 1, 2});
  s.loss = static_cast<LossAt>(random.Uniform(std::size(kLossNames)));
  s.moves = random.OneIn(3) || (s.loss >= LossAt::kFrozen && s.loss <= LossAt::kReceiving);
  if (s.loss == LossAt::kLearner || s.loss == LossAt::kJoint) s.spare_servers = 2;
  return s;
}

}  // namespace kdb::sim
