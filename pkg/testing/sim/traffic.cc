#include "pkg/testing/sim/traffic.h"

#include <fmt/format.h>

#include <numeric>
#include <utility>

#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/scaler.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::seconds kIdleTime{10};
constexpr std::chrono::seconds kCalmDown{4};
constexpr std::chrono::seconds kRebalanceLimit{120};

Scenario TrafficScenario(int groups) {
  Scenario scenario;
  scenario.shards = groups;
  scenario.empty_shards = groups / 2;
  scenario.moves = true;
  scenario.proxies = 0;
  scenario.replica.hash_check = {};
  scenario.replica.raft.wal.segment_bytes = 1 << 16;
  scenario.meta_threads = 32;
  // Copies of the catalog are what the simulation spends its time on. They are counted at meta.
  scenario.catalog_every = std::chrono::seconds(2);
  return scenario;
}

// Counts from one row of the table to the next.
class TrafficMeter {
 public:
  TrafficMeter(World& world, Cluster& cluster) : world_(world) {
    const size_t metas = cluster.meta().servers().size();
    watchers_ = cluster.servers().size() - metas;
    world.on_sent = [this, metas](testing::EndpointId from, const raft::Message& message) {
      if (from > metas) return;
      size_t bytes = 0;
      for (const raft::Entry& entry : message.entries) bytes += entry.data.size();
      raft_.Add(bytes);
    };
    Reset();
  }
  ~TrafficMeter() { world_.on_sent = nullptr; }

  std::string Rows(const char* phase) {
    const double seconds = std::chrono::duration<double>(world_.loop.Now() - since_).count();
    const auto row = [&](const char* kind, const Volume& volume) {
      return fmt::format("| {} ({:.1f} s) | {} | {:.0f} | {:.0f} | {} | {} |\n", phase, seconds,
                         kind, static_cast<double>(volume.messages) / seconds,
                         static_cast<double>(volume.bytes) / seconds, volume.messages,
                         volume.bytes);
    };
    const Volume& versions = world_.catalogs;
    std::string rows = row("reports from groups", world_.reports) +
                       row("meta's Raft (bytes of entries)", raft_) +
                       row("new versions of the catalog", versions) +
                       row("if each goes to each kv server",
                           {versions.messages * watchers_, versions.bytes * watchers_});
    Reset();
    return rows;
  }

 private:
  void Reset() {
    world_.reports = world_.catalogs = raft_ = {};
    since_ = world_.loop.Now();
  }

  World& world_;
  size_t watchers_ = 0;
  Volume raft_;
  testing::SimLoop::Duration since_{0};
};

}  // namespace

absl::StatusOr<std::string> MeasureTraffic(int groups) {
  World world(TrafficScenario(groups), false);
  Cluster cluster(world);
  if (!cluster.Boot()) return absl::DeadlineExceededError("the groups did not join");
  for (const auto& calls : cluster.operators()) calls->Stop();
  world.loop.RunFor(kCalmDown);
  std::string table = fmt::format(
      "{} groups; the catalog has {} bytes\n"
      "| phase | traffic | messages/s | bytes/s | messages | bytes |\n"
      "| --- | --- | --- | --- | --- | --- |\n",
      groups, world.catalog.ByteSizeLong());
  TrafficMeter meter(world, cluster);
  world.loop.RunFor(kIdleTime);
  table += meter.Rows("idle");
  std::vector<uint64_t> gids(static_cast<size_t>(groups));
  std::iota(gids.begin(), gids.end(), 1);
  Scaler scaler(world, cluster);
  if (!scaler.Spread(gids, kRebalanceLimit)) {
    return absl::DeadlineExceededError("the rebalance did not end");
  }
  return table + meter.Rows("rebalance");
}

}  // namespace kdb::sim
