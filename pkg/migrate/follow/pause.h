// The pause of the sources' writes. Nothing relies on it: the stream shows a write that got
// through.
#pragma once

#include <memory>
#include <vector>

#include "pkg/migrate/follow/link.h"

namespace kdb::migrate::follow {

// Without End, the pause runs out by itself after this object is gone. Not thread-safe.
class Pause {
 public:
  Pause(Runtime& runtime, const Links& links);

  // Pauses all sources, and keeps renewing that. If one refuses, it warns and returns false.
  absl::StatusOr<bool> Begin();
  absl::Status End();

 private:
  absl::Status Extend(size_t source);

  Runtime& runtime_;
  const Links& links_;
  std::vector<Peer> sources_;
  std::vector<std::unique_ptr<Worker>> renewals_;  // one for each paused source
};

}  // namespace kdb::migrate::follow
