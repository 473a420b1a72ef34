// Runs TLS handshakes on event loops. A step of one takes up to a millisecond, so each loop runs
// one step per turn: heartbeats and commands never wait behind a crowd of handshakes.
#pragma once

#include <functional>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "pkg/net/socket.h"

namespace kdb::net {

// Closes the socket of an unfinished handshake; `done` is not called. It does nothing later.
using CancelHandshake = std::function<void()>;

// Call it on the socket's loop; `done` runs there, never before this returns. An error is
// UNAVAILABLE with the reason. There is no time limit: the caller cancels.
CancelHandshake StartHandshake(Socket socket,
                               absl::AnyInvocable<void(absl::StatusOr<Socket>)> done);

}  // namespace kdb::net
