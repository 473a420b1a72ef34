// What one seed stands for: the shape of the cluster, its settings, and the faults it meets. Every
// seed draws its own subset of faults and its own rates ("swarm testing": Groce et al., ISSTA
// 2012): a bug that one fault hides shows where that fault is left out.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/routing/router.h"
#include "pkg/server/kv_replica.h"
#include "pkg/server/moves/move_source.h"
#include "pkg/testing/sim/expiry/clock_case.h"
#include "pkg/testing/sim/gray/options.h"
#include "pkg/testing/sim/sim_disk.h"
#include "pkg/testing/sim_network.h"

namespace kdb::sim {

enum class Fault {
  kPowerOff,    // one server, or all at once: what was not synced is gone
  kKill,        // the process dies; what it wrote is still there
  kStop,        // cleanly
  kFailedDisk,  // a sync fails, or the power in the midst of a task: the process ends
  kPartition,   // both ways
  kOneWay,      // one direction of one link, or of all links of one server
  kWeather,     // loss, duplicates, reordering, delay
  kBreakLinks,  // command streams of a proxy end
  kSlowDisk,
  kFreeze,    // a process stands still, or one of its threads
  kTransfer,  // of leadership
  kClock,     // wall clocks jump, drift changes
  kProxy,     // a proxy dies
  kMembers,   // one comes, goes, is replaced or changes its address
  kLostDisk,  // a member comes back with an empty directory, and is replaced
  kAmbush,    // the power fails when a member has just promised something
};
// In the order of Fault.
inline constexpr std::string_view kFaultNames[] = {
    "power-off", "kill",        "stop",      "failed-disk", "partition", "one-way",
    "weather",   "break-links", "slow-disk", "freeze",      "transfer",  "clock",
    "proxy",     "members",     "lost-disk", "ambush"};
inline constexpr int kFaults = std::size(kFaultNames);
constexpr std::string_view NameOf(Fault fault) { return kFaultNames[static_cast<int>(fault)]; }

// A group loses its majority at such a moment (rescue/loss.h).
enum class LossAt {
  kAnyTime,
  kIsolated,    // the survivor has been cut off: it is behind, or a deposed leader with a tail
  kLearner,     // the group has a learner
  kJoint,       // it is in a joint configuration
  kFrozen,      // it has frozen a slot for a move
  kHandedOver,  // it has handed a slot over, and meta does not know that yet
  kImporting,   // it imports a slot
  kReceiving,   // a source has handed it a slot
  kLent,        // it has lent keys or slots to a command that its home has committed
  kDecided,     // it is the home of such a command
};
// In the order of LossAt.
inline constexpr std::string_view kLossNames[] = {
    "any-time",    "isolated",  "learner",   "joint", "frozen",
    "handed-over", "importing", "receiving", "lent",  "decided"};

// What no scenario draws.
server::KvReplicaOptions ReplicaDefaults();

struct Scenario {
  static Scenario FromSeed(uint64_t seed);

  // All settings on one line, NAME=VALUE each; Parse gives the same scenario again, also where a
  // later release draws another one from the seed.
  std::string ToText() const;
  // What the text does not name has its default. INVALID_ARGUMENT names the word that is wrong.
  static absl::StatusOr<Scenario> Parse(std::string_view text) { return Scenario().With(text); }
  // As Parse, but what the text does not name stays as it is here. A text that turns `rescue` on
  // starts from WithRescue, and one that turns `gray` on from WithGrayCase. One that changes
  // `clock_case` starts from FitToClockCase.
  absl::StatusOr<Scenario> With(std::string_view text) const;
  // Turns `rescue` on, and draws the settings that it depends on again.
  Scenario WithRescue() const;

  uint64_t seed = 0;
  EngineKind engine = EngineKind::kMemory;  // no seed draws another: RocksDB takes its time
  int metas = 3;
  int shards = 1;         // groups
  int servers = 3;        // of each
  int spare_servers = 0;  // of each group, meta's, too: on empty directories
  int proxies = 1;
  int clients_per_proxy = 2;
  bool quiet = false;     // hardly any writes: time, too, stands still in the log
  bool upgrades = false;  // all servers start on data from below the floor (floor/old_cluster.h)
  int pipeline = 1;       // commands that a client has under way at most
  std::chrono::microseconds think{0};          // mean, between commands of a client
  std::chrono::microseconds apply_delay{200};  // at most, before a task of the apply role
  size_t value_bytes = 0;  // at least, of some SETs: more log for as many commands
  std::vector<Fault> faults;
  bool Has(Fault fault) const {
    return std::find(faults.begin(), faults.end(), fault) != faults.end();
  }
  // Faults are numbered as they come (PlanFaults), and these alone happen; nullopt: all.
  std::optional<std::set<uint64_t>> only;
  bool Includes(uint64_t fault) const { return !only.has_value() || only->contains(fault); }
  std::chrono::milliseconds fault_gap{0};  // mean
  // Faults go on for so long, and on until `calls` were answered, but no longer than
  // max_fault_time(). Then all is healed, and the clients make up for the rest.
  std::chrono::milliseconds fault_time{0};
  size_t calls = 2000;
  std::chrono::milliseconds max_fault_time() const { return 5 * fault_time; }
  testing::NetworkOptions calm;  // the network without kWeather
  server::KvReplicaOptions replica = ReplicaDefaults();
  bool has_short_sessions() const {
    return replica.expiry.session_silence < server::KvReplicaOptions().expiry.session_silence;
  }
  uint64_t snapshot_bytes_per_second = 0;  // as member::SnapshotOptions
  uint32_t snapshot_part_bytes = 256 << 10;
  routing::RouterOptions router;
  bool has_tiny_batches() const { return router.max_batch_ops < 64; }

  // Slots move between the groups (scaler.h), and clients also use commands that span all of them.
  bool moves = false;
  int empty_shards = 0;                     // the last groups start without slots
  bool flushes = false;                     // clients use FLUSHALL, too
  std::chrono::milliseconds move_gap{500};  // mean, between calls to meta
  server::MoverOptions mover;

  bool queues = false;  // more clients push, and pop with blocking commands (queues.h)
  // No engine may store the reply of a pop, so the run applies the logs again (replay/sent_log.h).
  bool replays_logs() const { return queues && has_short_sessions(); }
  bool backups = false;  // they are taken, and restored at the end (backups.h); no seed draws it

  bool drawn = false;  // more clients draw from the whole command table (drawn/table_client.h)
  bool newer = false;  // they also draw the commands and options of kHoldLevel
  bool lulls = false;  // all clients pause twice for some seconds (drawn/lull.h)
  bool own_settings = false;  // a kv server draws local settings at each start
  uint32_t old_level = 0;     // the shard groups' feature version, with `upgrades`

  // The previous release bootstraps the cluster. Servers are upgraded and rolled back until meta
  // finalizes the upgrade (rollbacks/upgrade.h).
  bool rollbacks = false;
  std::optional<std::chrono::milliseconds> finalize_after;  // nullopt: only a call finalizes

  bool copies = false;  // more clients copy and rename a sorted set in steps (copies/copies.h)

  // More clients read and acknowledge the entries of a stream (deliveries/deliveries.h).
  bool deliveries = false;
  bool has_deliveries() const { return deliveries && !flushes; }

  bool leases = false;  // kv servers run with lease-reads, unless their own settings say no

  // Each clock fault takes a group's log time far ahead, and then puts its clocks right. No seed
  // draws this.
  bool clocks_return = false;

  bool ttls = false;  // one more client follows values with a TTL (expiry/ttl_client.h)
  // Unless it is kNone, clocks are wrong for long, and that client is the only one.
  ClockCase clock_case = ClockCase::kNone;

  bool rounds = false;      // proxies run commands across groups; else they cut or refuse them
  bool bank = false;        // more clients send such commands (loans/bank.h)
  bool conditions = false;  // some of their transfers use conditions of EXEC instead of WATCH
  // FLUSHALL is atomic only in each group, so it would break the bank's invariants.
  bool has_bank() const { return bank && rounds && !flushes; }
  bool cold = false;   // kv servers lose their caches often, and their disks are slow at times
  bool order = false;  // more clients send pipelines whose order is judged (loans/pipelines.h)
  bool has_order() const { return order && has_bank(); }
  // Whether slots or records go from one group to another.
  bool shares_slots() const { return moves || has_bank() || rescue; }

  // Groups lose their majority and are rescued (rescue/rescue_run.h). Such a run has clients of its
  // own. No seed draws it.
  bool rescue = false;
  int lost_groups = 1;
  LossAt loss = LossAt::kAnyTime;  // of the first
  // With `rescue`: the run is about machines that return afterwards (returns/returns_run.h).
  bool returns = false;

  // After the other faults, one fault lasts while the cluster must serve (gray/). No seed draws it.
  bool gray = false;
  GrayOptions lasting;

  // Leaders keep the limits of databases (limits/limit_run_test.cc). It has no text form.
  bool limits = false;

  // These differ only when meta's traffic is measured (traffic.h), and have no text form.
  std::chrono::milliseconds catalog_every{100};  // mean, between a process's looks at the catalog
  int meta_threads = 4;                          // for calls
};

}  // namespace kdb::sim
