// The keys that blocked clients may wait for, by the names of their signals (redis::SignalName).
// The broker keeps it, and the leader reads it before it logs a batch.
#pragma once

#include <atomic>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/container/inlined_vector.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"

namespace kdb::pubsub {

// A proxy takes this signal while it may have to put popped elements back. Nobody sends it.
inline constexpr std::string_view kPutBacksSignal = "may put back";

// Thread-safe.
class AwaitedNames {
 public:
  using FeedId = const void*;

  // It ignores signals that are not those of keys, except kPutBacksSignal.
  void Set(FeedId feed, const std::string& name, bool awaits);
  void Drop(FeedId feed);

  bool empty() const { return empty_.load(); }
  // Whether a feed that is not ignored takes this signal. Times are monotonic.
  bool Has(const std::string& name, Clock::Duration now) const;
  // Ignores all names of the feeds that take this signal.
  void IgnoreFeedsOf(const std::string& name, Clock::Duration until);
  // Whether a feed takes kPutBacksSignal.
  bool ExpectsPutBacks() const;

 private:
  using Feeds = absl::InlinedVector<FeedId, 2>;

  mutable Mutex mu_;
  absl::flat_hash_map<std::string, Feeds> feeds_ ABSL_GUARDED_BY(mu_);  // by name
  absl::flat_hash_map<FeedId, Clock::Duration> ignored_until_ ABSL_GUARDED_BY(mu_);
  absl::flat_hash_set<FeedId> putting_back_ ABSL_GUARDED_BY(mu_);
  std::atomic<bool> empty_ = true;  // changes under mu_
};

}  // namespace kdb::pubsub
