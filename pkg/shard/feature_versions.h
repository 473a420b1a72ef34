// The feature versions (apply levels) between which an upgrade can be undone. The version of the
// meta group is the switch for the whole cluster: pkg/meta/README.md has the reasons.
#pragma once

#include <cstdint>
#include <string_view>

namespace kdb::shard {

struct FeatureVersions {
  uint32_t meta = 0;
  uint32_t groups = 0;
  std::string_view release;  // the first one that supports both versions
};

// An upgraded cluster stops here, where the previous release still reads all data.
inline constexpr FeatureVersions kBeforeFinalization{.meta = 6, .groups = 13, .release = "0.8.0"};
// A new cluster begins here.
inline constexpr FeatureVersions kFinalized{.meta = 7, .groups = 14, .release = "0.9.0"};

constexpr bool IsFinalized(uint32_t meta_version) { return meta_version >= kFinalized.meta; }

}  // namespace kdb::shard
