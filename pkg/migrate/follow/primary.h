// A primary of the source, and the replicas that it has had during this run.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "pkg/base/mutex.h"
#include "pkg/migrate/follow/runtime.h"
#include "pkg/migrate/follow/source.h"

namespace kdb::migrate::follow {

// Thread-safe.
class Primary {
 public:
  // `access` outlives it.
  Primary(Runtime& runtime, const Access& access, const SourceState& state)
      : runtime_(runtime), access_(access), address_(state.address), history_(state.history) {}

  std::string address() const;
  std::string history() const;
  std::deque<std::string> replicas() const;
  Peer NewPeer() const { return {address(), access_}; }
  Peer NewPeer(const std::string& address) const { return {address, access_}; }
  // ABORTED: a replica has become a primary, so it may have writes that the import has not seen.
  // If it `warns`, it names a silent replica.
  absl::Status CheckReplicas(bool warns = true) const;

  void MoveTo(const std::string& address, const std::string& history);
  // A promoted replica leaves its primary's list at once, so earlier replicas stay known.
  void RememberReplicas(const std::vector<std::string>& replicas);

 private:
  Runtime& runtime_;
  const Access& access_;
  mutable Mutex mutex_;
  std::string address_ ABSL_GUARDED_BY(mutex_);
  std::string history_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::string> seen_replicas_ ABSL_GUARDED_BY(mutex_);  // the last seen comes last
};

using Primaries = std::vector<const Primary*>;

// Checks all replicas before a cutover. The next run does not know a promoted replica, so nothing
// may retry after the error without a person.
absl::Status RequireNoPromotion(const Primaries& primaries);

template <typename Range>
Primaries PrimariesIn(const Range& range) {
  Primaries primaries;
  for (const Primary& primary : range) primaries.push_back(&primary);
  return primaries;
}

}  // namespace kdb::migrate::follow
