// Notices that the user has shut a paused source down, which is the safest end of a cutover.
#pragma once

#include <memory>
#include <vector>

#include "pkg/migrate/follow/primary.h"

namespace kdb::migrate::follow {

// Stops the runtime once all primaries have refused connections for a few seconds. A primary that
// only stays silent does not count, because its pause may run out unseen.
class ShutdownWatch {
 public:
  ShutdownWatch(Runtime& runtime, const Access& access, const Primaries& primaries);

  static bool IsCauseOf(const absl::Status& status);

 private:
  struct Server {
    const Primary* primary;
    Peer peer;
    SteadyTime seen;       // it has answered or refused then
    bool is_lost = false;  // it was silent for longer than its pause is sure to last
  };

  absl::StatusOr<Millis> Step();
  bool IsDown(Server& server);

  Runtime& runtime_;
  const Access& access_;
  std::vector<Server> servers_;
  SteadyTime last_up_;
  std::unique_ptr<Worker> worker_;
};

}  // namespace kdb::migrate::follow
