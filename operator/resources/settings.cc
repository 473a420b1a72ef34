#include "operator/resources/settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "operator/resources/quantity.h"
#include "pkg/base/crc32c.h"

namespace kdb::resources {
namespace {

using kube::Json;

constexpr uint64_t kMiB = 1 << 20;
constexpr uint64_t kKvReserve = 256 * kMiB;

uint64_t MemoryLimit(const Json& resources) {
  const std::string limit = kube::At<std::string>(resources, "/limits/memory", kDefaultMemory);
  return ParseQuantity(limit).value_or(*ParseQuantity(kDefaultMemory));
}

// A share of the memory limit, in whole MiB.
std::string Share(uint64_t limit, uint64_t percent, uint64_t min_mib, uint64_t max_mib) {
  const uint64_t mib = limit / kMiB * percent / 100;
  return std::to_string(std::clamp(mib, min_mib, max_mib)) + "MiB";
}

// The rest is for what grows with load: commands under way, connections, the log's buffers and
// RocksDB's second memtable. The reserve is for the largest command, as in kdb-kv's own defaults.
Json KvSettings(uint64_t limit, uint64_t reserve) {
  const uint64_t caches = limit - std::min(reserve, limit / 2);
  return {{"block-cache", Share(caches, 20, 8, 1 << 20)},
          {"memtable", Share(caches, 8, 4, 256)},
          {"record-cache", Share(caches, 12, 4, 4096)},
          {"log-cache", Share(caches, 4, 4, 1024)}};
}

// A client that does not read costs a proxy at most so much.
Json ProxySettings(uint64_t limit) {
  return {{"max-output-total", Share(limit, 40, 32, 1 << 20)},
          {"max-output", Share(limit, 20, 16, 256)},
          {"max-queued", Share(limit, 10, 16, 256)}};
}

Json SettingsWith(const api::Cluster& cluster, const std::string& component, uint64_t reserve) {
  Json settings = Json::object();
  const Json* users = &cluster.meta_config;
  if (component == "shard") {
    settings = KvSettings(MemoryLimit(cluster.shard.resources), reserve);
    users = &cluster.kv_config;
  } else if (component == "proxy") {
    settings = ProxySettings(MemoryLimit(cluster.proxy.resources));
    users = &cluster.proxy_config;
  }
  settings.update(*users);
  return settings;
}

}  // namespace

Json Settings(const api::Cluster& cluster, const std::string& component) {
  return SettingsWith(cluster, component, kKvReserve);
}

std::string SettingsChecksum(const api::Cluster& cluster, const std::string& component) {
  return fmt::format("{:08x}", Crc32c(SettingsWith(cluster, component, /*reserve=*/0).dump()));
}

}  // namespace kdb::resources
