// Tells meta which commands of this proxy had keys in several slots. `kdbctl rebalance --dry-run`
// and the operator read the sums before a cluster gets its second group. `kdbctl rounds` shows
// the keys of those that ran in rounds.
#pragma once

#include <atomic>
#include <chrono>
#include <string>
#include <utility>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/obs/log.h"
#include "pkg/proxy/catalog_admin.h"
#include "pkg/routing/cross_slot_tally.h"

namespace kdb::proxy {

// The counts of all I/O threads since the start. Thread-safe.
class CrossSlotTotals {
 public:
  void Add(const routing::CrossSlotTally& more);
  routing::CrossSlotTally Get() const;

 private:
  mutable Mutex mu_;
  routing::CrossSlotTally tally_ ABSL_GUARDED_BY(mu_);
};

// Turn is called from one thread. The reporter outlives the calls that `meta` has under way.
class CrossSlotReporter {
 public:
  static constexpr std::chrono::milliseconds kTurn{500};
  static constexpr int kTurnsPerReport = 10;

  // `proxy` differs with every start.
  CrossSlotReporter(std::string proxy, const CrossSlotTotals& totals, CatalogAdmin& meta,
                    obs::Logger logger)
      : proxy_(std::move(proxy)), totals_(totals), meta_(meta), logger_(std::move(logger)) {}

  // Every kTurn. The first call reports, also without counts: meta learns that the proxy runs.
  void Turn(Clock::Duration uptime);

 private:
  void OnAnswer(const absl::Status& status);

  const std::string proxy_;
  const CrossSlotTotals& totals_;
  CatalogAdmin& meta_;
  const obs::Logger logger_;
  int turns_to_wait_ = 0;
  std::atomic<bool> failing_ = false;
};

}  // namespace kdb::proxy
