// Lets one thread end the pauses of others.
#pragma once

#include <chrono>

#include "pkg/base/mutex.h"

namespace kdb::controller {

// Thread-safe.
class StopSignal {
 public:
  void Stop() {
    MutexLock lock(mu_);
    stopped_ = true;
    changed_.NotifyAll();
  }

  // Returns false as soon as Stop was called, and else true after the pause.
  bool Pause(std::chrono::milliseconds pause) {
    const auto until = std::chrono::steady_clock::now() + pause;
    MutexLock lock(mu_);
    while (!stopped_ && std::chrono::steady_clock::now() < until) changed_.WaitUntil(mu_, until);
    return !stopped_;
  }

 private:
  Mutex mu_;
  CondVar changed_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace kdb::controller
