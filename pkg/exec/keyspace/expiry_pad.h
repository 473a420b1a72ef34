// Shifts the expiry times of a key that goes to another group, so that the lead of that group's log
// time does not shorten its TTL (pkg/kv/FORMAT.md, "Each group keeps its time").
#pragma once

#include <cstdint>

#include "pkg/exec/keyspace/encoding.h"

namespace kdb::exec {

// A value. No input overflows.
struct ExpiryPad {
  // A time is distant, and stays exact, if its TTL is more than this many pads.
  static constexpr int64_t kDistantPads = 1000;

  int64_t ms = 0;               // negative if the receiver lags
  int64_t now_ms = 0;           // TTLs count from here
  int64_t hidden_until_ms = 0;  // times up to this one stay, so that no hidden key comes back

  // The fields of a hash move together, and their earliest time decides.
  void AddTo(Head& head) const;
};

}  // namespace kdb::exec
