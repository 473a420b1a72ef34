// What a session serves: unary gRPC methods.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "pkg/base/clock.h"

namespace kdb::http2 {

using Metadata = std::vector<std::pair<std::string, std::string>>;

// A unary call whose request is whole. Everything on the thread of its session.
class Call {
 public:
  virtual ~Call() = default;

  virtual std::string_view path() const = 0;  // "/package.Service/Method"
  virtual std::string_view peer() const = 0;  // host:port of the client
  // Of the names that the session was told to keep; a name may come more than once. Values of
  // names that end in "-bin" are decoded.
  virtual const Metadata& metadata() const = 0;
  // When its client gives it up, on the session's clock; none: it did not say.
  virtual std::optional<Clock::Duration> deadline() const = 0;
  // The message, encoded. Only during Service::Start.
  virtual std::string_view request() const = 0;
  // The answer, once, during Start or later: an encoded message, or an error (whose codes are
  // gRPC's). Destroys nothing before it returns.
  virtual void Finish(absl::Status status, std::string response) = 0;
  // Call it before Finish. The connection ends when its calls are answered, as in a drain.
  virtual void EndConnection() = 0;
};

// What a service keeps for a call. Destroyed when the call is over: answered, or given up by its
// client, its deadline, or the end of the connection. The call must not be used after that.
class PendingCall {
 public:
  virtual ~PendingCall() = default;
};

// Memory for one large request, from before it is read until it is answered.
class RequestRoom {
 public:
  struct Events {
    std::function<void()> retry;    // Take is worth another call
    std::function<void()> give_up;  // the client is too slow, and others wait for the memory
  };

  virtual ~RequestRoom() = default;
  // False: the client has to wait.
  virtual bool Take() = 0;
  virtual void NoteReceived(size_t bytes) = 0;
  // The request is whole, and its call starts.
  virtual void NoteWhole() = 0;
};

class Service {
 public:
  virtual ~Service() = default;
  virtual bool Has(std::string_view path) const = 0;
  // `path` is one that it has. Null: nothing is kept, and the call is finished.
  virtual std::unique_ptr<PendingCall> Start(Call& call) = 0;
  // Null: the request needs none. Events come from tasks of their own while the room exists, and
  // may destroy it.
  virtual std::unique_ptr<RequestRoom> NewRoom(size_t /*bytes*/,
                                               const RequestRoom::Events& /*events*/) {
    return nullptr;
  }
};

}  // namespace kdb::http2
