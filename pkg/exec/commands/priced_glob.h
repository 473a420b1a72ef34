// Matches a client's pattern against a stored name, within the command's limits.
#pragma once

#include <cstdint>
#include <string_view>

#include "pkg/base/apply_levels.h"
#include "pkg/exec/work.h"
#include "pkg/redis/glob.h"

namespace kdb::exec {

inline constexpr int64_t kComparisonsPerStep = 4;

// One match can cost the product of both lengths. From kGuardLevel on, it pays as it goes, and so
// it may throw an Interruption.
inline bool PricedGlobMatch(Work& work, std::string_view pattern, std::string_view name) {
  if (work.env().level < kGuardLevel) return redis::GlobMatch(pattern, name);
  return redis::GlobMatch(pattern, name, [&work](int64_t comparisons) {
    work.Spend(comparisons / kComparisonsPerStep);
    return true;
  });
}

}  // namespace kdb::exec
