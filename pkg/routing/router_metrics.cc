#include "pkg/routing/router_metrics.h"

namespace kdb::routing {
namespace {

constexpr char kStage[] = "kdb_proxy_stage_duration_seconds";
constexpr char kStageHelp[] =
    "Time a command spends in each stage: queue, network (until the answer)";
constexpr char kBatches[] = "kdb_proxy_batches_total";
constexpr char kBatchesHelp[] =
    "Batches sent to shard groups without resends, by kind: read, write";
constexpr char kOps[] = "kdb_proxy_batch_ops";
constexpr char kOpsHelp[] = "Operations per batch, by kind: read, write";
constexpr char kErrors[] = "kdb_proxy_errors_total";
constexpr char kErrorsHelp[] = "Commands that the proxy gave up on, by code: timeout, unknown";
constexpr char kRefused[] = "kdb_proxy_ops_rerouted_total";
constexpr char kRefusedHelp[] =
    "Operations sent again because a group did not serve their slot, by reason";
constexpr char kCrossSlot[] = "kdb_proxy_cross_slot_commands_total";
constexpr char kCrossSlotHelp[] =
    "Commands with keys in several slots, by kind: atomic, or split (may run in parts)";
constexpr char kTries[] = "kdb_proxy_script_tries_total";
constexpr char kTriesHelp[] =
    "Scripts first tried as reads, by outcome: answered, or logged (run again as writes)";

}  // namespace

RouterMetrics::RouterMetrics(obs::Registry& registry)
    : write_batches(registry.AddCounter(kBatches, kBatchesHelp, {{"kind", "write"}})),
      read_batches(registry.AddCounter(kBatches, kBatchesHelp, {{"kind", "read"}})),
      ops_per_write_batch(registry.AddSizes(kOps, kOpsHelp, {{"kind", "write"}})),
      ops_per_read_batch(registry.AddSizes(kOps, kOpsHelp, {{"kind", "read"}})),
      batches_resent(registry.AddCounter("kdb_proxy_batches_resent_total",
                                         "Batches sent again under the same sequence number")),
      sessions_opened(registry.AddCounter("kdb_proxy_sessions_opened_total",
                                          "Sessions opened with shard groups")),
      sessions_expired(registry.AddCounter("kdb_proxy_sessions_expired_total",
                                           "Sessions that a group no longer knew")),
      leader_changes(registry.AddCounter("kdb_proxy_leader_changes_total",
                                         "Times the proxy found a new leader for a group")),
      connects(registry.AddCounter("kdb_proxy_shard_connects_total",
                                   "Command streams opened to members of shard groups")),
      answer_timeouts(registry.AddCounter(
          "kdb_proxy_answer_timeouts_total",
          "Times the proxy gave up on a connected shard member that did not answer")),
      timeouts(registry.AddCounter(kErrors, kErrorsHelp, {{"code", "timeout"}})),
      unknowns(registry.AddCounter(kErrors, kErrorsHelp, {{"code", "unknown"}})),
      moved(registry.AddCounter(kRefused, kRefusedHelp, {{"reason", "moved"}})),
      refused(registry.AddCounter(kRefused, kRefusedHelp, {{"reason", "refused"}})),
      cross_slot_atomic(registry.AddCounter(kCrossSlot, kCrossSlotHelp, {{"kind", "atomic"}})),
      cross_slot_split(registry.AddCounter(kCrossSlot, kCrossSlotHelp, {{"kind", "split"}})),
      tries_answered(registry.AddCounter(kTries, kTriesHelp, {{"outcome", "answered"}})),
      tries_logged(registry.AddCounter(kTries, kTriesHelp, {{"outcome", "logged"}})),
      dropped_commands(registry.AddCounter(
          "kdb_proxy_dropped_commands_total",
          "Waiting commands of closed connections that never started, one for each connection")),
      clients_in_line(registry.AddGauge("kdb_proxy_clients_in_line",
                                        "Connections and KV API calls that wait for their turn")),
      queued_ops(registry.AddGauge("kdb_proxy_queued_ops", "Operations that wait for an answer")),
      queued_bytes(registry.AddGauge("kdb_proxy_queued_bytes",
                                     "Memory used by operations that wait for an answer")),
      parked_ops(registry.AddGauge("kdb_proxy_parked_ops",
                                   "Operations waiting until a group serves their slot")),
      queue_seconds(registry.AddLatency(kStage, kStageHelp, {{"stage", "queue"}})),
      network_seconds(registry.AddLatency(kStage, kStageHelp, {{"stage", "network"}})) {}

}  // namespace kdb::routing
