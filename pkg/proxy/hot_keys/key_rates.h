// Counts the commands on each key, from a sample, for `kdbctl top`. It is always on.
#pragma once

#include <cstdint>
#include <span>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/base/sampler.h"
#include "pkg/proxy/hot_keys/key_sketch.h"
#include "proto/meta.pb.h"

namespace kdb::proxy {

// Thread-safe.
class KeyRates {
 public:
  static constexpr int kReportedKeys = 32;
  // One sample stands for many commands, so a key with fewer may just have been lucky.
  static constexpr uint64_t kFewestSamples = 4;

  Sampler& sampler() { return sampler_; }
  // Counts this many commands for each of the keys.
  void Add(std::span<const SampledKey> keys, double commands);
  // Adds the hottest keys since the last call, and starts anew.
  void FillReport(Clock::Duration uptime, metapb::ReportProxyRequest& report);

 private:
  Sampler sampler_;
  Mutex mu_;
  KeySketch sketch_ ABSL_GUARDED_BY(mu_);
  Clock::Duration since_ ABSL_GUARDED_BY(mu_) = {};
};

}  // namespace kdb::proxy
