// Gives the space of replaced and deleted records back. It surveys tables (dead_bytes.h) and runs
// the Planner's jobs, within a share of the time that grows as the disk fills.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/rocks/engine_metrics.h"
#include "pkg/rocks/space/dead_bytes.h"
#include "pkg/rocks/space/level0.h"
#include "pkg/rocks/space/obsolete_files.h"
#include "pkg/rocks/space/planner.h"
#include "pkg/rocks/space/table_cuts.h"

namespace kdb::rocks {

// One thread calls Step. The other methods are thread-safe.
class Reclaimer {
 public:
  // With ample room, RocksDB's own compactions get this long to drop a dead record.
  static constexpr std::chrono::seconds kGrace{60};

  // All outlive the reclaimer. `dead` and `sizes` listen to `db`, and `cuts` is its partitioner.
  struct Parts {
    rocksdb::DB& db;
    DeadBytes& dead;
    SizeBook& sizes;
    TableCuts& cuts;
    Level0& level0;
    ObsoleteFiles& obsolete;
    EngineMetrics& metrics;
    const Clock& clock;
    MeasureRoom room;
    std::function<bool()> has_checkpoint;
  };
  explicit Reclaimer(Parts parts);

  // Runs at most one compaction. True: call it again at once; false: in about a second. Errors are
  // counted and logged. RocksDB also reports the grave ones to the next write.
  bool Step();
  // See Planner.
  void QueueAll() { queue_all_ = true; }
  void NoteTombstones(std::string_view first, std::string_view last);
  bool compacting() const { return compacting_; }

 private:
  // Keeps an activity within a share of the time. The caller subtracts the time that it has worked.
  struct Pace {
    bool MayWork(Clock::Duration now, int percent);

    Clock::Duration at{0};
    Clock::Duration balance{0};
  };

  absl::StatusOr<bool> Work();
  void TakeRequests();
  // Returns the sequence number up to which dead records can and should be dropped.
  uint64_t Horizon(DiskRoom::Pressure pressure);
  // False: the job was not possible any more.
  absl::StatusOr<bool> Run(const Planner::Job& job, const Layout& layout);

  const Parts parts_;
  const uint64_t table_bytes_;
  Planner planner_;
  Pace surveying_, merging_;
  Clock::Duration retry_at_{0};
  // Another program may have caused an overflow, so the job gets more tries, ever more seldom.
  Clock::Duration overflow_at_{0}, overflow_pause_ = std::chrono::seconds(10);
  std::deque<std::pair<Clock::Duration, uint64_t>> sequences_;  // of the last kGrace
  uint64_t past_grace_ = 0;
  uint64_t state_bytes_ = 0, dead_bytes_ = 0;  // at the last step

  std::atomic<bool> queue_all_ = false;
  std::atomic<bool> compacting_ = false;
  Mutex mu_;
  std::optional<std::pair<std::string, std::string>> tombstones_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::rocks
