#include "pkg/testing/sim/settled/report.h"

#include "pkg/raftnode/node_metrics.h"

namespace kdb::sim {

Report ReportOf(const World& world, const Cluster& cluster, const OpLog& log) {
  Report report;
  report.problems = world.problems;
  report.trace_hash = world.trace.hash();
  report.calls = log.calls().size();
  report.done = log.done();
  report.changes = world.changes;
  report.transfers = world.transfers;
  report.snapshots = world.snapshots;
  for (SimServer* server : cluster.servers()) {
    const raftnode::NodeMetrics metrics(server->machine().metrics);
    report.lease_reads += static_cast<uint64_t>(metrics.lease_reads.Value());
  }
  report.elements = world.elements.deliveries();
  report.put_backs = world.put_backs;
  report.restored_backups = world.restored_backups;
  report.restored_times = world.restored_times;
  report.restored_copies = world.restored_copies;
  report.standbys = world.standbys;
  report.steps = world.steps;
  report.held = world.held;
  report.decisions = world.slots.decisions();
  report.holds = world.slots.holds();
  report.key_loans = world.slots.key_loans();
  report.slot_loans = world.slots.slot_loans();
  for (const auto& proxy : cluster.proxies()) {
    const routing::RouterMetrics metrics = proxy->router_metrics();
    report.tries_answered += static_cast<uint64_t>(metrics.tries_answered.Value());
    report.tries_logged += static_cast<uint64_t>(metrics.tries_logged.Value());
  }
  report.retired = static_cast<uint64_t>(world.catalog.retired_size());
  for (const Call& call : log.calls()) {
    if (call.outcome == Outcome::kDone && call.args[0] == "flushall")
      report.rows.insert("flushall");
    if (call.outcome == Outcome::kOpen) ++report.unknown;
    if (call.outcome == Outcome::kNothing && !call.refused) ++report.timeouts;
  }
  report.simulated_seconds = static_cast<double>(world.loop.Now().count()) / 1e9;
  return report;
}

}  // namespace kdb::sim
