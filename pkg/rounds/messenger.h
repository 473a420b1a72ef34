// Sends the ops of loans to the groups' leaders, through a router's sessions.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/lifetime.h"
#include "pkg/routing/router.h"
#include "pkg/wire/loan.h"

namespace kdb::rounds {

// Not thread-safe: it runs on the router's executor. Every callback runs in a task of its own, and
// none runs after the messenger is gone.
class Messenger {
 public:
  // An answer's views are valid during the call. An error's message is the router's RESP reply.
  //   UNKNOWN             the op may have been executed
  //   RESOURCE_EXHAUSTED  not executed: the leader's disk is full
  //   FAILED_PRECONDITION not executed: the group is demoted, and lends nothing
  //   UNAVAILABLE         not executed: no leader in time, no such group, or it is below the floor
  template <typename Answer>
  using Done = absl::AnyInvocable<void(const absl::StatusOr<Answer>& answer)>;

  // Both outlive it.
  Messenger(routing::Router& router, Executor& executor) : router_(router), executor_(executor) {}
  Messenger(const Messenger&) = delete;
  Messenger& operator=(const Messenger&) = delete;

  // Logged ops for one group are executed in the order sent, if at all. `done` may be null.
  void Send(uint64_t gid, const wire::LoanOp& op, Done<wire::LoanAnswer> done);
  // `batch` has the clients' ops.
  void SendRun(const wire::Run& run, std::string_view batch, Done<wire::RunAnswer> done);
  void Later(Clock::Duration delay, Task task);

 private:
  template <typename Answer>
  routing::ReplyDone Receive(Done<Answer> done);

  routing::Router& router_;
  Executor& executor_;
  Lifetime lifetime_;
};

}  // namespace kdb::rounds
