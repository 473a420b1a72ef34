#include "pkg/testing/sim/traffic.h"

#include <fmt/format.h>

#include <numeric>
#include <utility>
#include <vector>

#include "pkg/base/check.h"
#include "pkg/meta/catalog_feed.h"
#include "pkg/rpc/packed_catalog.h"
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

// Sends every version of the catalog to every kv server with meta's own code, and counts the
// replies. This is the worst case: a slow watcher skips versions, as the simulated ones do.
class WatchMeter {
 public:
  WatchMeter(const World& world, size_t watchers) : world_(world) {
    streams_.assign(watchers, unpacker_.Request());
    Send(world.catalog);
  }

  // The replies for the versions that are new since the last call.
  Volume CatchUp() {
    sent_ = {};
    const auto& history = world_.catalog_history();
    for (auto it = history.upper_bound(streams_[0].version()); it != history.end(); ++it) {
      catalog::Catalog catalog;
      KDB_CHECK(catalog.ParseFromString(it->second));
      Send(catalog);
    }
    return sent_;
  }

 private:
  void Send(const catalog::Catalog& catalog) {
    meta::CatalogFeed::Reply reply;
    for (metapb::WatchRequest& stream : streams_) {
      reply = feed_.Next(catalog, stream);
      sent_.Add(reply->ByteSizeLong());
    }
    const absl::StatusOr<catalog::Catalog> got = unpacker_.Unpack(*reply);
    KDB_CHECK(got.ok() && got->SerializeAsString() == catalog.SerializeAsString(),
              "a watcher did not get version {} of the catalog", catalog.version());
  }

  const World& world_;
  obs::Registry metrics_;
  meta::CatalogFeed feed_{metrics_};
  std::vector<metapb::WatchRequest> streams_;
  rpc::CatalogUnpacker unpacker_;  // of the last stream
  Volume sent_;
};

// Counts from one row of the table to the next.
class TrafficMeter {
 public:
  TrafficMeter(World& world, Cluster& cluster)
      : world_(world), watches_(world, cluster.servers().size() - cluster.meta().servers().size()) {
    const size_t metas = cluster.meta().servers().size();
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
    std::string rows = row("reports from groups", world_.reports) +
                       row("meta's Raft (bytes of entries)", raft_) +
                       row("new versions of the catalog", world_.catalogs) +
                       row("catalogs sent to kv servers", watches_.CatchUp());
    Reset();
    return rows;
  }

 private:
  void Reset() {
    world_.reports = world_.catalogs = raft_ = {};
    since_ = world_.loop.Now();
  }

  World& world_;
  WatchMeter watches_;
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
