// Turns a leader's measurements into the weights that it reports to meta, and into the metrics of
// each database. proto/meta.proto describes the figures.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/kv/load/holdings.h"
#include "pkg/kv/load/load_meter.h"
#include "pkg/obs/metrics.h"
#include "pkg/storage/partition_sizes.h"
#include "proto/meta.pb.h"

namespace kdb::server {

// Not thread-safe.
class Weigher {
 public:
  static constexpr int kHeavySlots = 32;
  // Older load fades by a factor of e in this time.
  static constexpr std::chrono::seconds kFade{30};
  // A rate is taken over at least this long, because clients pile up during an election or a
  // freeze.
  static constexpr std::chrono::seconds kShortestSpan{3};
  static constexpr std::chrono::seconds kSlotStatsEvery{5};

  // All outlive it.
  Weigher(const Clock& clock, kv::LoadMeter& meter, obs::Registry& metrics);

  // Adds the weights to the report, whose term must be set. A new term starts the loads anew.
  // So does the end of `replaying`: entries of earlier terms are no load of today's clients.
  void Fill(const kv::Holdings& holdings, bool replaying, metapb::ReportRequest& report);
  // Sets the gauges to 0, so that sums over all servers count each record once.
  void StopLeading();

 private:
  struct Load {
    double busy_s = 0;  // these two fade
    double watched_s = 0;
    Clock::Duration total{};
  };
  struct DatabaseMetrics {
    obs::Gauge& keys;
    obs::Gauge& bytes;
    obs::Counter& cpu;
  };

  void Advance(SteadyTime now);
  metapb::Weight WeightOf(const kv::Holdings& holdings, size_t partition) const;
  void FillWeight(const kv::Holdings& holdings, metapb::GroupWeight& group);
  void FillSlotStats(const kv::Holdings& holdings, metapb::SlotStats& stats) const;

  const Clock& clock_;
  kv::LoadMeter& meter_;
  std::vector<DatabaseMetrics> metrics_;  // by database
  obs::Counter& expired_;
  uint64_t expired_before_ = 0;  // the group's count at the last report
  std::optional<uint64_t> term_;
  SteadyTime began_, settled_, advanced_, slot_stats_due_;
  exec::SlotSet owned_;
  std::array<Load, storage::kPartitions> loads_ = {};
};

}  // namespace kdb::server
