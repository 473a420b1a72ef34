// CLIENT TRACKING for one client: turns it on and off, and owns the client's cache meanwhile.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "pkg/proxy/commands/local_command.h"
#include "pkg/proxy/push/client_cache.h"
#include "pkg/proxy/session/transaction.h"
#include "pkg/routing/router.h"

namespace kdb::proxy {

class IoThread;

// Used on the client's thread. Commands are known by the numbers of their replies (reply_queue.h).
class Tracking {
 public:
  // Takes a key list for the client itself. Redirected invalidations do not come here.
  using Push = std::function<void(std::string_view keys)>;
  // Takes an encoded error, or nothing if tracking is on.
  using Started = absl::AnyInvocable<void(std::string_view error)>;

  // The references outlive it. It changes only `info.tracking`, which the CLIENT commands read.
  Tracking(IoThread& thread, ClientInfo& info, routing::ClientHandle& order, Push push)
      : thread_(thread), info_(info), order_(order), push_(std::move(push)) {}
  Tracking(const Tracking&) = delete;
  Tracking& operator=(const Tracking&) = delete;

  // Turns tracking on, or changes its options. `started` may run during the call; no other command
  // may start before it has. `owner` keeps this object alive, and nothing follows if it expires.
  void Start(TrackingOptions options, std::weak_ptr<void> owner, Started started);
  void Stop();
  // Stops for good. A Start that is under way never ends.
  void Close();
  // Notes that the client `target` is gone. Returns whether invalidations were redirected to it.
  bool BreakRedirect(uint64_t target);

  bool active() const { return cache_ != nullptr; }
  uint64_t writer() const { return active() ? cache_->writer() : 0; }

  // Call it before the command starts. `transaction` is the client's, for EXEC and WATCH.
  void OnCommand(const redis::Command& command, ClientCache::Args args, uint64_t number,
                 const Transaction& transaction) {
    if (active()) TrackCommand(command, args, number, transaction);
  }
  // ClientCache describes these three.
  void OnReply(uint64_t number, std::string_view reply) {
    if (active()) cache_->OnReply(number, reply);
  }
  void OnSent(uint64_t first_pending) {
    if (active()) cache_->OnSent(first_pending);
  }
  void InvalidateAllAfter(uint64_t number) {
    if (active()) cache_->InvalidateAllAfter(number);
  }

 private:
  struct Request {
    TrackingOptions options;
    std::weak_ptr<void> owner;
    Started started;
  };

  // The result may be called on any thread, with an encoded error, or with nothing to go on.
  std::function<void(std::string)> Then(void (Tracking::*next)());
  // Start goes through these in order.
  void CheckRedirect();
  void JoinTracker();
  void Enable();
  void Answer(std::string_view error);

  void TrackCommand(const redis::Command& command, ClientCache::Args args, uint64_t number,
                    const Transaction& transaction);
  void SendInvalidation(std::string_view keys);

  IoThread& thread_;
  ClientInfo& info_;
  routing::ClientHandle& order_;
  const Push push_;
  std::unique_ptr<ClientCache> cache_;  // while it tracks keys
  std::unique_ptr<Request> request_;    // while a Start is under way
  bool closed_ = false;
};

}  // namespace kdb::proxy
