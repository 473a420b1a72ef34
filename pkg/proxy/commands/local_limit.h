// The limit of a client's database, as INFO and CONFIG show it.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "pkg/proxy/commands/local_command.h"

namespace kdb::proxy {

struct LimitSummary {
  uint64_t max_bytes = 0;  // 0: there is no limit
  bool evicts = false;
  uint64_t used_bytes = 0;
  uint64_t evicted_keys = 0;
  bool only_expiring = false;

  // The nearest policy of Redis: a cache ignores reads.
  std::string_view policy() const {
    return !evicts ? "noeviction" : only_expiring ? "volatile-random" : "allkeys-random";
  }
};

// Asks only the group that has the selected database, and none if that can have no limit. `done`
// may run during the call. An error's message is one for the client.
void AskLimit(LocalCall& call, absl::AnyInvocable<void(const absl::StatusOr<LimitSummary>&)> done);

}  // namespace kdb::proxy
