// Keeps a store equal to the API server, for one kind.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "operator/kube/store.h"
#include "pkg/base/clock.h"
#include "pkg/base/random.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"

namespace kdb::kube {

// One thread calls Step; any thread may call the accessors.
class Watcher {
 public:
  // Runs inside Step, after the store has changed.
  using OnChange = std::function<void(const Kind& kind, const Json& object)>;

  // All references outlive the watcher.
  struct Environment {
    Api& api;
    Store& store;
    const Clock& clock;
    obs::Gauge& failing;  // counts the watchers whose last call failed
    obs::Logger logger;
    OnChange on_change;
  };

  Watcher(Environment env, const Kind& kind, Selection selection, Random random);

  // Lists if it must, then watches until the stream ends. Returns the pause before the next step,
  // which doubles with each failure. Nothing: the API was stopped.
  std::optional<std::chrono::milliseconds> Step();

  // The store has had everything at least once.
  bool synced() const { return synced_; }
  const Kind& kind() const { return kind_; }
  const std::string& ns() const { return selection_.ns; }

 private:
  absl::Status List();
  absl::Status Watch();
  void Report(const absl::Status& status);

  const Environment env_;
  const Kind kind_;
  const Selection selection_;
  Random random_;
  std::string version_;  // the next watch starts here; empty: list first
  std::string error_;    // of the last call
  std::chrono::milliseconds backoff_{0};
  std::atomic<bool> synced_ = false;
};

}  // namespace kdb::kube
