// Tells the leaders that this proxy may put elements back, so that a demoted group waits before it
// closes. The notice begins with the proxy's first pop, because a proxy that is slow in a demotion
// could not give one then.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "pkg/blocking/request.h"
#include "pkg/pubsub/receiver.h"

namespace kdb::blocking {

// Not thread-safe.
class PutBackNotice {
 public:
  // `uplink` outlives it.
  PutBackNotice(pubsub::Uplink& uplink, size_t receiver) : uplink_(uplink), receiver_(receiver) {}

  // A request lives until its elements are delivered or put back.
  void Cover(const std::shared_ptr<const Request>& request);
  // Ends the notice, unless a covered request still lives. Returns whether it has ended.
  bool TryToEnd();

 private:
  void Give(bool given);
  void ForgetEnded();

  pubsub::Uplink& uplink_;
  const size_t receiver_;
  bool given_ = false;
  std::vector<std::weak_ptr<const Request>> requests_;
  size_t forget_at_ = 0;  // Cover drops the ended requests at this count
};

}  // namespace kdb::blocking
