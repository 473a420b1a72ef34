// Returns popped elements to their keys when no client reads them.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/blocking/request.h"
#include "pkg/blocking/shards.h"
#include "pkg/obs/metrics.h"

namespace kdb::blocking {

// Not thread-safe: it is used on the thread of `shards`.
class PutBacks {
 public:
  // All outlive it.
  PutBacks(Shards& shards, const Clock& clock, obs::Registry& metrics);
  ~PutBacks() { Stop(); }
  PutBacks(const PutBacks&) = delete;
  PutBacks& operator=(const PutBacks&) = delete;

  // Pushes the elements of `reply`, if it has any. The router reports that push to the waiters.
  void Send(const Request& request, std::string_view reply);
  // It sends nothing from now on.
  void Stop() { *self_ = nullptr; }

 private:
  // `if_older` is sent next if the group does not know `command`; it may be empty.
  void Submit(const redis::Command& command, const std::vector<std::string>& args,
              routing::ClientMode mode, std::vector<std::string> if_older);

  Shards& shards_;
  const Clock& clock_;
  obs::Counter& done_;
  obs::Counter& failed_;
  // Shared with the router's callbacks, which outlive this object: null once it has stopped.
  const std::shared_ptr<PutBacks*> self_;
};

}  // namespace kdb::blocking
