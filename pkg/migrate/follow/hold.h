// The target's hold on expiry. While it lasts, only the source decides when a key expires.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "pkg/migrate/follow/peer.h"
#include "pkg/migrate/follow/runtime.h"

namespace kdb::migrate::follow {

// All methods retry while the target is unavailable. Not thread-safe.
class Hold {
 public:
  Hold(Runtime& runtime, const std::string& address, const Access& access)
      : runtime_(runtime), target_(address, access) {}

  absl::Status Begin();
  // DATA_LOSS: the hold has ended. It is not set again then, so later runs see that too.
  absl::Status Renew();
  // Call no other method while the worker lives.
  std::unique_ptr<Worker> KeepRenewing();
  absl::Status Release() { return Set(0); }
  // Leaves a hold that is too long to come from an import. Returns whether it has ended one.
  absl::StatusOr<bool> ReleaseLeftover();

 private:
  absl::StatusOr<int64_t> AskSecondsLeft();
  absl::Status Set(int64_t seconds);

  Runtime& runtime_;
  Peer target_;
};

}  // namespace kdb::migrate::follow
