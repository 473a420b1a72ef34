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

  // The nearest policy of Redis: a cache may lose any key, and ignores reads.
  std::string_view policy() const { return evicts ? "allkeys-random" : "noeviction"; }
};

// Asks only the group that has the selected database, and none for database 0. `done` may run
// during the call. An error's message is one for the client.
void AskLimit(LocalCall& call, absl::AnyInvocable<void(const absl::StatusOr<LimitSummary>&)> done);

}  // namespace kdb::proxy
