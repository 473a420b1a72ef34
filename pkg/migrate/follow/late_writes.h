// Finds the writes that a source took after the last one that the target got.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "pkg/migrate/follow/applier.h"

namespace kdb::migrate::follow {

// Not thread-safe.
class LateWrites {
 public:
  // The applier has stopped for good, at or after `last`, which has a state for each link.
  LateWrites(Runtime& runtime, const Links& links, Applier& applier, std::vector<SourceState> last,
             Peer target);

  // Reads each stream up to its source's present offset. ABORTED names the first late writes.
  absl::Status Check();
  // Whether Check has taken a command from a stream. The applier cannot go on then.
  bool has_consumed() const { return has_consumed_; }

 private:
  absl::Status CheckSource(size_t source, std::vector<std::string>& late);
  absl::StatusOr<bool> DeletesLiveData(Args args, int64_t database);

  Runtime& runtime_;
  const Links& links_;
  Applier& applier_;
  std::vector<SourceState> last_;
  std::vector<Peer> sources_;
  Peer target_;
  bool has_consumed_ = false;
};

}  // namespace kdb::migrate::follow
