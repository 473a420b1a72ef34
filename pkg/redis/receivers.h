// Counts the receivers of PUBLISH and SPUBLISH from the subscribers that a log entry carries.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "pkg/redis/publishers.h"

namespace kdb::redis {

// For one log entry. Not thread-safe.
class Receivers {
 public:
  // The answer where the number is not known. A caller that sees 0 may stop publishing.
  static constexpr int64_t kUnknown = 1;
  // The work on patterns in one entry, in comparisons of bytes. It belongs to the apply level.
  static constexpr int64_t kMaxComparisons = 8 << 20;

  // `encoded` is a SubscriberCounts or empty, and outlives this object.
  explicit Receivers(std::string_view encoded) : encoded_(encoded) {}

  // Returns nothing if `may_defer` is set and a later entry can have the number.
  std::optional<int64_t> Count(std::string_view channel, bool shard_channel, bool may_defer);
  // Returns the need of the next entry, if Count has returned nothing since the last call.
  Publishers::Need TakeNeed() { return std::exchange(need_, Publishers::Need::kNothing); }

 private:
  struct Channel {
    int64_t subscribers = 0;
    int64_t shard_subscribers = 0;
  };

  void Decode();
  std::optional<int64_t> CountByPattern(std::string_view channel);

  std::string_view encoded_;
  bool decoded_ = false;
  absl::flat_hash_map<std::string_view, Channel> channels_;
  std::vector<std::pair<std::string_view, int64_t>> patterns_;  // with their subscribers
  int64_t comparisons_left_ = kMaxComparisons;
  Publishers::Need need_ = Publishers::Need::kNothing;
};

}  // namespace kdb::redis
