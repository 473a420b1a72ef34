#include "pkg/rounds/round_metrics.h"

namespace kdb::rounds {
namespace {

obs::Counter& RoundsWith(obs::Registry& registry, const char* outcome) {
  return registry.AddCounter("kdb_proxy_rounds_total",
                             "Rounds of commands across shard groups, by outcome",
                             {{"outcome", outcome}});
}

}  // namespace

RoundMetrics::RoundMetrics(obs::Registry& registry)
    : committed(RoundsWith(registry, "committed")),
      restarted(RoundsWith(registry, "restarted")),
      unknown(RoundsWith(registry, "unknown")),
      ops(registry.AddCounter("kdb_proxy_rounds_ops_total",
                              "Commands, transactions and scripts that rounds have executed")),
      misses(registry.AddCounter("kdb_proxy_rounds_misses_total",
                                 "Runs that lacked records of another group, and were repeated")),
      waits(registry.AddCounter("kdb_proxy_rounds_waits_total",
                                "Times a round found a slot lent, claimed or frozen")),
      seconds(registry.AddLatency("kdb_proxy_rounds_seconds",
                                  "Time from a round's start to its last return")) {}

}  // namespace kdb::rounds
