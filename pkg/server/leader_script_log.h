// Writes the lines of redis.log to the server's log. Every replica runs a script, so only the
// leader writes them.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>

#include "absl/base/thread_annotations.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/kv/script_log.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"

namespace kdb::server {

// Thread-safe.
class LeaderScriptLog final : public kv::ScriptLog {
 public:
  // Further lines within a period are dropped. The log says so once in each such period.
  static constexpr uint64_t kLinesPerPeriod = 100;
  static constexpr std::chrono::seconds kPeriod{10};

  // `clock` and `metrics` outlive it. `leads` is thread-safe.
  LeaderScriptLog(obs::Logger logger, const Clock& clock, obs::Registry& metrics,
                  std::function<bool()> leads);

  bool Wants(int level) const override;
  void Write(const kv::ScriptLines& run) override;

 private:
  // Counts lines, and returns how many the period had before.
  uint64_t CountLines(uint64_t lines);

  const obs::Logger logger_;
  const Clock& clock_;
  const std::function<bool()> leads_;
  obs::Counter& dropped_;

  Mutex mu_;
  Clock::Duration period_end_ ABSL_GUARDED_BY(mu_) = Clock::Duration::min();
  uint64_t lines_ ABSL_GUARDED_BY(mu_) = 0;  // of the period, with the dropped ones
};

}  // namespace kdb::server
