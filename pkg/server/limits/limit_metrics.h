// The metrics of a database with a limit.
#pragma once

#include <cstdint>

#include "pkg/kv/limits/database_meter.h"
#include "pkg/obs/metrics.h"

namespace kdb::server {

// Thread-safe. The gauges go back to 0 when the object ends, so only the leader shows values.
class LimitMetrics {
 public:
  LimitMetrics(obs::Registry& metrics, uint8_t database);
  ~LimitMetrics() { Show({}); }
  LimitMetrics(const LimitMetrics&) = delete;
  LimitMetrics& operator=(const LimitMetrics&) = delete;

  void Show(const exec::DatabaseLimit& limit);
  obs::Counter& evicted() { return evicted_; }

 private:
  obs::Gauge& limit_;
  obs::Gauge& used_;
  obs::Gauge& evicts_;
  obs::Gauge& full_;
  obs::Counter& evicted_;
};

}  // namespace kdb::server
