// The parameter expiry-hold, which each shard group stores (pkg/kv/FORMAT.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/proxy/commands/local_command.h"

namespace kdb::proxy {

// The holds of all groups together.
struct HoldSummary {
  int64_t seconds = 0;         // until the first one ends, rounded up; 0: some group has none
  int64_t start_ms = 0;        // the latest start
  bool uneven = false;         // only some groups have one, or their starts differ
  int64_t first_start_ms = 0;  // the earliest start; 0: no group has a hold
};

// Takes the replies to redis::kKdbHold. An error has the text of the reply that failed.
absl::StatusOr<HoldSummary> SummarizeHolds(const routing::GroupReplies& replies);

// Holds expiry for `seconds` from now on, or releases it with 0. `done` gets the client's reply.
// It refuses to renew a hold that had a gap. `now_ms` is the wall time.
void SetHold(const LocalCall::ShardsRunner& shards, int64_t seconds, int64_t now_ms,
             LocalCall::Done done);

}  // namespace kdb::proxy
