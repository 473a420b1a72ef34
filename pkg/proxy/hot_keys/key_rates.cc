#include "pkg/proxy/hot_keys/key_rates.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "pkg/redis/table/cluster_rows.h"
#include "pkg/shard/database.h"

namespace kdb::proxy {

void KeyRates::Add(std::span<const SampledKey> keys, double commands) {
  MutexLock lock(mu_);
  for (const SampledKey& key : keys) sketch_.Add(key, commands);
}

void KeyRates::FillReport(Clock::Duration uptime, metapb::ReportProxyRequest& report) {
  report.set_counts_hot_keys(true);
  MutexLock lock(mu_);
  const double seconds = std::max(Seconds(uptime - std::exchange(since_, uptime)), 0.5);
  for (const KeySketch::Row& row : std::exchange(sketch_, {}).Sorted()) {
    if (row.samples < kFewestSamples || report.hot_keys_size() == kReportedKeys) continue;
    const SampledKey& key = row.key;
    metapb::HotKey& hot = *report.add_hot_keys();
    hot.set_database(key.database);
    hot.set_key(key.name);
    hot.set_cut(key.cut);
    hot.set_slot(key.database == 0 ? key.cluster_slot / (redis::kClusterSlots / shard::kSlots)
                                   : shard::SlotOfDatabase(key.database));
    hot.set_commands_per_second(static_cast<uint64_t>(std::llround(row.count / seconds)));
  }
}

}  // namespace kdb::proxy
