// Tells a LoadMeter when the ops of one batch begin and end. It returns nothing, so the code that
// executes entries cannot learn the time from it.
#pragma once

#include <cstdint>

#include "pkg/wire/batch.h"

namespace kdb::kv {

class LoadMeter;

// Not thread-safe. load_meter.cc has its functions.
class OpTimer {
 public:
  // Without a meter it does nothing.
  explicit OpTimer(LoadMeter* meter = nullptr);

  void Start();
  void Stop(const wire::Op& op) {
    if (weight_ != 0) Charge(op);
  }

 private:
  void Charge(const wire::Op& op);

  LoadMeter* meter_;
  uint64_t seed_;
  uint32_t weight_ = 0;  // 0: the op is not in the sample
  int64_t began_ns_ = 0;
};

}  // namespace kdb::kv
