// The number of subscribers of each name, for threads other than the broker's. A leader puts these
// numbers into log entries, encoded as redis::SubscriberCounts.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "pkg/base/mutex.h"
#include "pkg/redis/subscriber_counts.h"

namespace kdb::pubsub {

// Thread-safe.
class SubscriberTable {
 public:
  using Kind = redis::SubscriberCounts::Kind;
  // A selection takes no further names beyond this size.
  static constexpr size_t kMaxSelectionBytes = 4 * redis::SubscriberCounts::kMaxBytes;

  // 0 removes the name.
  void Set(Kind kind, std::string_view name, uint64_t subscribers);
  // A new leader's table is not settled until the proxies have told it their subscribers.
  void SetSettled(bool settled) { settled_ = settled; }

  bool settled() const { return settled_; }
  // The encoded size of all rows.
  size_t bytes() const { return bytes_; }
  // Returns all rows, or none if they are too many.
  std::string All() const;
  // Returns the patterns and the rows of `channels`. Returns all rows instead if they fit, and are
  // either wanted or no larger.
  std::string Select(std::span<const std::string_view> channels, bool wants_all) const;

 private:
  using Counts = std::map<std::string, uint64_t, std::less<>>;

  const Counts& OfLocked(Kind kind) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    return counts_[static_cast<size_t>(kind)];
  }
  bool FitsLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    return bytes_ < redis::SubscriberCounts::kMaxBytes;
  }
  const std::string& AllLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void AppendChannelLocked(std::string& out, std::string_view channel) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  std::atomic<bool> settled_ = false;
  std::atomic<size_t> bytes_ = 0;  // changes under mu_
  mutable Mutex mu_;
  std::array<Counts, 3> counts_ ABSL_GUARDED_BY(mu_);  // by Kind
  size_t pattern_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  mutable std::string all_ ABSL_GUARDED_BY(mu_);  // empty: not encoded since the last change
};

}  // namespace kdb::pubsub
