// Names a client in calls of a router, which keeps the client's commands in order.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "pkg/base/clock.h"
#include "pkg/redis/script_keys.h"
#include "pkg/shard/slot.h"

namespace kdb::routing {

struct ClientState;

using ScriptKeysListener = absl::AnyInvocable<void(const redis::ScriptKeys& keys)>;

// A counted reference within one thread: std::shared_ptr's atomic counters cost as much as the rest
// of a command's bookkeeping.
class ClientRef {
 public:
  ClientRef() = default;
  explicit ClientRef(ClientState* state);
  ClientRef(const ClientRef& other) : ClientRef(other.state_) {}
  ClientRef(ClientRef&& other) noexcept : state_(std::exchange(other.state_, nullptr)) {}
  ClientRef& operator=(ClientRef other) noexcept {
    std::swap(state_, other.state_);
    return *this;
  }
  ~ClientRef();

  explicit operator bool() const { return state_ != nullptr; }
  ClientState* get() const { return state_; }
  ClientState* operator->() const { return state_; }

 private:
  ClientState* state_ = nullptr;
};

// One per connection; used with one router at a time. Costs a pointer until the first command.
class ClientHandle {
 public:
  static constexpr Clock::Duration kNoDeadline = Clock::Duration::max();

  ClientHandle() = default;
  // Of a client that waits until `deadline` (monotonic) at most: nothing of it is executed later.
  explicit ClientHandle(Clock::Duration deadline);
  ClientHandle(ClientHandle&&) = default;
  ClientHandle& operator=(ClientHandle&&) = default;
  ClientHandle(const ClientHandle&) = delete;
  ClientHandle& operator=(const ClientHandle&) = delete;
  ~ClientHandle() { Abandon(); }

  // See Router::Forget.
  void Abandon();
  // Commands that were not sent yet are dropped with their `done`. The others are still answered.
  void Withdraw();
  // From now on, `listener` gets the keys that a command's scripts have used, before its `done`.
  // Null ends it. The listener must not call the router.
  void ReportScriptKeys(ScriptKeysListener listener);
  // Nothing of the client is on its way: another router may take it over.
  bool idle() const;
  // For the router.
  const ClientRef& state();

 private:
  ClientRef state_;
};

}  // namespace kdb::routing
