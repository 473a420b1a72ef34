// Judges what clients saw of values that expire.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "pkg/testing/sim/expiry/bounds.h"

namespace kdb::sim {

// The reply to a command that needed the value.
struct Sighting {
  Timeline::Time began{0};
  Timeline::Time ended{0};
  bool present = false;
  std::optional<int64_t> told_ms = {};  // by PTTL, or by PEXPIRETIME for a distant time
};

// A key or a field that was written once. Each of its commands began after the last one had ended.
struct TtlLife {
  std::string name;
  TtlWrite write;
  std::optional<int64_t> distant_ms = {};  // an absolute expiry time, instead of the write's TTL
  std::vector<Sighting> sightings = {};
};

// A FLUSHALL may have taken effect between these times.
struct FlushSpan {
  Timeline::Time began{0};
  Timeline::Time ended{0};
};

// Returns the first violation, or nothing:
//   - the value is missing, or its PTTL runs out, before ExpiryBounds::Earliest;
//   - it is present, or its PTTL lasts, after ExpiryBounds::Latest;
//   - it is present after it was missing;
//   - it has lost its TTL, or its distant time has moved by more than ExpiryBounds::Shift.
std::string JudgeLife(const TtlLife& life, const ExpiryBounds& bounds,
                      const std::vector<FlushSpan>& flushes);

}  // namespace kdb::sim
