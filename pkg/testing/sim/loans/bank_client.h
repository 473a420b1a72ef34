// The base of the bank's clients (bank.h): a connection with a pipeline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/routing/client_handle.h"
#include "pkg/testing/sim/queue_user.h"

namespace kdb::sim {

// Returns a key without a tag in the given sixth of all slots. Keys of equal `sixth` and `offset`
// share a slot.
std::string BankKey(std::string_view stem, size_t sixth, int offset = 0);

// Not thread-safe.
class BankClient : public QueueUser {
 public:
  using QueueUser::QueueUser;

  bool idle() const { return under_way_ == 0 || life_ != proxy_.life(); }
  // From now on there are no faults, so no command may fail.
  void ExpectCalm() { calm_ = true; }

 protected:
  // Sends the next commands. It runs on the proxy's thread.
  virtual void Act() = 0;

  // These two run on the proxy's thread, and so does `then`. It is not called if the connection
  // ends first. An error that no fault explains is a problem of the world.
  void Command(const Words& args, Then then);
  void Transaction(const std::vector<Words>& commands, std::vector<routing::WatchedKey> watches,
                   Then then);

  // Opens a connection if it has none to this life of the proxy. A step does that, too.
  void Connect() {
    if (life_ != proxy_.life()) Reconnect();
  }
  // Differs for each connection of a run.
  uint64_t connection() const { return connection_; }
  bool calm() const { return calm_; }
  int64_t Now() const { return world_.loop.Now().count(); }

 private:
  void Step() final;
  void Reconnect();
  routing::ReplyDone Await(std::string shown, Then then);
  bool IsExcused(Troubles::Time began, std::string_view error) const;

  routing::ClientHandle order_;
  uint64_t life_ = 0;  // of the proxy
  uint64_t connection_ = 0;
  uint64_t calls_ = 0;
  size_t under_way_ = 0;
  bool calm_ = false;
};

}  // namespace kdb::sim
