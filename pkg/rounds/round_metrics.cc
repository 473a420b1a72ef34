#include "pkg/rounds/round_metrics.h"

namespace kdb::rounds {
namespace {

obs::Counter& RoundsWith(obs::Registry& registry, const char* outcome) {
  return registry.AddCounter("kdb_proxy_rounds_total",
                             "Cross-shard transactions, by outcome: committed, restarted, unknown",
                             {{"outcome", outcome}});
}

}  // namespace

RoundMetrics::RoundMetrics(obs::Registry& registry)
    : committed(RoundsWith(registry, "committed")),
      restarted(RoundsWith(registry, "restarted")),
      unknown(RoundsWith(registry, "unknown")),
      ops(registry.AddCounter(
          "kdb_proxy_rounds_ops_total",
          "Commands, MULTI blocks and scripts executed in cross-shard transactions")),
      misses(registry.AddCounter(
          "kdb_proxy_rounds_misses_total",
          "Cross-shard transactions repeated because they lacked another group's records")),
      waits(registry.AddCounter(
          "kdb_proxy_rounds_waits_total",
          "Times a cross-shard transaction met a locked, reserved or migrating key or slot")),
      seconds(registry.AddLatency(
          "kdb_proxy_rounds_seconds",
          "Time from the start of a cross-shard transaction until its last lock ends")) {}

}  // namespace kdb::rounds
