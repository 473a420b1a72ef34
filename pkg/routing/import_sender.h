// Sends the ops that bring slots into a shard group (design 5), as a proxy sends commands: in
// order, once each, and to whichever member leads. It needs nothing of a kv server.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "pkg/obs/metrics.h"
#include "pkg/routing/router.h"
#include "pkg/wire/import.h"

namespace kdb::routing {

// Returns UNAVAILABLE for an op that timed out while its group had no leader, or was below the
// floor.
absl::Status LeaderlessError(std::string_view message);
bool IsLeaderless(const absl::Status& status);

// Not thread-safe: all of it runs on the executor.
class ImportSender {
 public:
  // The group's state after the op.
  struct Answer {
    int64_t log_time_ms = 0;
    uint64_t rev = 0;  // grows with every write of a client
  };
  // Errors:
  //   FAILED_PRECONDITION  the slots are not in that attempt, or the op is malformed
  //   UNIMPLEMENTED        the group's apply level is below that of the records
  //   RESOURCE_EXHAUSTED   the group has no room
  //   UNAVAILABLE          no answer in time, or no such group; the op may have been executed
  // An op can fail although the next one succeeds.
  using Done = absl::AnyInvocable<void(absl::StatusOr<Answer>)>;

  // All references outlive the sender. An op waits for its answer until `deadline` has passed.
  ImportSender(ShardLinkFactory& links, Executor& executor, const Clock& clock, Random random,
               std::chrono::milliseconds deadline = RouterOptions().deadline);

  void SetCatalog(std::shared_ptr<const shard::SlotTable> table);
  // `done` runs in a task of its own, and may do so after the sender is gone. It is dropped if the
  // sender goes before the answer comes.
  void Send(uint64_t gid, const wire::Import& import, Done done);
  // Before the end: gives back the sessions that the groups keep for this sender.
  void CloseSessions() { router_.CloseSessions(); }

 private:
  Executor& executor_;
  obs::Registry router_metrics_;  // not exported: their names are those of a proxy
  Router router_;
  ClientHandle order_;
  std::shared_ptr<const shard::SlotTable> table_;  // shared with the router
};

}  // namespace kdb::routing
