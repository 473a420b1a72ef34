#include "pkg/server/weights/weigher.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <string>
#include <utility>

#include "pkg/redis/databases.h"
#include "pkg/shard/database.h"

namespace kdb::server {
namespace {

// Calls `visit(database, partition)` for the slot's one or two partitions.
void ForPartitionsIn(shard::Slot slot, const auto& visit) {
  visit(0, slot);
  const uint8_t database = shard::DatabaseIn(slot);
  if (database != 0) visit(database, storage::PartitionAt(slot, database));
}

void AddWeight(const metapb::Weight& more, metapb::Weight& sum) {
  sum.set_keys(sum.keys() + more.keys());
  sum.set_bytes(sum.bytes() + more.bytes());
  sum.set_load_us(sum.load_us() + more.load_us());
}

bool HasWeight(const metapb::Weight& weight) { return weight.keys() > 0 || weight.load_us() > 0; }

double LargerShare(const metapb::Weight& part, const metapb::Weight& total) {
  const auto share = [](uint64_t a, uint64_t b) {
    return b == 0 ? 0 : static_cast<double>(a) / static_cast<double>(b);
  };
  return std::max(share(part.bytes(), total.bytes()), share(part.load_us(), total.load_us()));
}

}  // namespace

Weigher::Weigher(const Clock& clock, kv::LoadMeter& meter, obs::Registry& metrics)
    : clock_(clock),
      meter_(meter),
      expired_(metrics.AddCounter(
          "kdb_shard_expired_keys_total",
          "Expired keys that the group deleted while this server was the leader")) {
  for (size_t database = 0; database < redis::kDatabases; ++database) {
    const std::string number = std::to_string(database);
    metrics_.push_back(
        {metrics.AddGauge("kdb_database_keys", "Keys of a database in this group; 0 on followers",
                          {{"database", number}}),
         metrics.AddGauge("kdb_database_disk_bytes",
                          "Live bytes of a database in files and buffers; 0 on followers",
                          {{"database", number}}),
         metrics.AddCounter("kdb_database_cpu_seconds_total",
                            "Processor time of a database's commands on the leader",
                            {{"database", number}})});
  }
}

void Weigher::StopLeading() {
  term_.reset();
  for (DatabaseMetrics& database : metrics_) {
    database.keys.Set(0);
    database.bytes.Set(0);
  }
}

void Weigher::Fill(const kv::Holdings& holdings, bool replaying, metapb::ReportRequest& report) {
  const SteadyTime now = clock_.Now();
  const auto measured = replaying ? std::nullopt : std::optional(report.term());
  if (std::exchange(term_, measured) != report.term()) {
    meter_.Restart();
    loads_ = {};
    expired_before_ = holdings.expired_keys;
    began_ = settled_ = advanced_ = slot_stats_due_ = now;
  }
  if (std::exchange(owned_, holdings.owned) != holdings.owned) settled_ = slot_stats_due_ = now;
  Advance(now);
  expired_.Increment(static_cast<double>(holdings.expired_keys - expired_before_));
  expired_before_ = holdings.expired_keys;
  metapb::GroupWeight& group = *report.mutable_weight();
  group.set_slots(static_cast<uint32_t>(owned_.count()));
  group.set_measured_ms(static_cast<uint64_t>((now - began_) / std::chrono::milliseconds(1)));
  group.set_settled_ms(static_cast<uint64_t>((now - settled_) / std::chrono::milliseconds(1)));
  FillWeight(holdings, group);
  if (now < slot_stats_due_) return;
  slot_stats_due_ = now + kSlotStatsEvery;
  FillSlotStats(holdings, *report.mutable_slot_stats());
}

// Each partition counts its own time, so a slot that has just arrived does not look idle.
void Weigher::Advance(SteadyTime now) {
  const double passed_s = Seconds(now - std::exchange(advanced_, now));
  const double kept = std::exp(-passed_s / Seconds(kFade));
  const kv::PartitionTimes times = meter_.Take();
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    ForPartitionsIn(slot, [&](uint8_t database, size_t partition) {
      Load& load = loads_[partition];
      if (!owned_[slot]) {
        load = {};
        return;
      }
      const double busy_s = Seconds(times[partition]);
      load.busy_s = load.busy_s * kept + busy_s;
      load.watched_s = load.watched_s * kept + passed_s;
      load.total += times[partition];
      if (busy_s > 0) metrics_[database].cpu.Increment(busy_s);
    });
  }
}

metapb::Weight Weigher::WeightOf(const kv::Holdings& holdings, size_t partition) const {
  const Load& load = loads_[partition];
  const double busy = load.busy_s / std::max(load.watched_s, Seconds(kShortestSpan));
  metapb::Weight weight;
  weight.set_keys(holdings.keys[partition]);
  weight.set_bytes(weight.keys() == 0 ? 0 : holdings.bytes[partition]);
  weight.set_load_us(static_cast<uint64_t>(std::llround(busy * 1e6)));
  return weight;
}

void Weigher::FillWeight(const kv::Holdings& holdings, metapb::GroupWeight& group) {
  std::vector<metapb::Weight> slots(shard::kSlots), databases(metrics_.size());
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (!owned_[slot]) continue;
    ForPartitionsIn(slot, [&](uint8_t database, size_t partition) {
      const metapb::Weight weight = WeightOf(holdings, partition);
      AddWeight(weight, slots[slot]);
      AddWeight(weight, databases[database]);
      AddWeight(weight, *group.mutable_total());
    });
  }
  std::vector<std::pair<double, shard::Slot>> shares;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (HasWeight(slots[slot])) shares.emplace_back(LargerShare(slots[slot], group.total()), slot);
  }
  std::ranges::sort(shares, std::greater<>());
  for (const auto& [_, slot] : shares) {
    if (group.heavy_size() == kHeavySlots) {
      AddWeight(slots[slot], *group.mutable_rest());
      continue;
    }
    metapb::SlotWeight& heavy = *group.add_heavy();
    heavy.set_slot(slot);
    *heavy.mutable_weight() = slots[slot];
  }
  for (uint32_t number = 0; number < databases.size(); ++number) {
    metrics_[number].keys.Set(static_cast<double>(databases[number].keys()));
    metrics_[number].bytes.Set(static_cast<double>(databases[number].bytes()));
    if (!HasWeight(databases[number])) continue;
    metapb::DatabaseWeight& database = *group.add_databases();
    database.set_database(number);
    *database.mutable_weight() = databases[number];
  }
}

void Weigher::FillSlotStats(const kv::Holdings& holdings, metapb::SlotStats& stats) const {
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    const metapb::Weight weight = WeightOf(holdings, slot);
    const auto cpu_us = static_cast<uint64_t>(loads_[slot].total / std::chrono::microseconds(1));
    if (!owned_[slot] || (weight.keys() == 0 && cpu_us == 0)) continue;
    metapb::SlotStats::Slot& row = *stats.add_slots();
    row.set_slot(slot);
    row.set_keys(weight.keys());
    row.set_bytes(weight.bytes());
    row.set_cpu_us(cpu_us);
  }
}

}  // namespace kdb::server
