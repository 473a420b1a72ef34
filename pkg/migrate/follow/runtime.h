// Gives a live import its clock, threads, files and user input.
//
// In this package, UNAVAILABLE means that another try may work, and DATA_LOSS that the import must
// start again.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/base/clock.h"
#include "pkg/base/status.h"
#include "pkg/env/file_system.h"
#include "pkg/migrate/follow/progress.h"

namespace kdb::migrate::follow {

using Millis = std::chrono::milliseconds;

// Repeats a step until it is destroyed. The destructor waits for the current step.
class Worker {
 public:
  virtual ~Worker() = default;
};

// Thread-safe, except that Show and the words each belong to one thread.
class Runtime {
 public:
  // Returns how long to wait before the next step. An error stops the import.
  using Step = std::function<absl::StatusOr<Millis>()>;

  virtual ~Runtime() = default;

  virtual const Clock& clock() const = 0;
  // How long a server may be unavailable.
  virtual Millis patience() const = 0;
  virtual std::unique_ptr<Worker> Start(Step step) = 0;
  // From now on, Sleep returns the first `cause`, which is an error.
  virtual void Stop(const absl::Status& cause) = 0;
  virtual absl::Status Sleep(Millis time) = 0;
  // The file has no name, so its space is freed even after a kill.
  virtual absl::StatusOr<std::unique_ptr<File>> NewFile() = 0;
  // Fails if the files may not grow by `bytes`.
  virtual absl::Status CheckRoom(uint64_t bytes) = 0;

  virtual void Say(const std::string& line) = 0;
  virtual void Show(const Progress& progress) = 0;
  // Returns what the user has typed, without waiting.
  virtual std::optional<std::string> NextWord() = 0;
  // Whether the last word came from a terminal, where a person can answer.
  virtual bool WasTyped() const = 0;
};

// Repeats `attempt` while it returns UNAVAILABLE. DEADLINE_EXCEEDED: the patience has run out.
absl::Status Retry(Runtime& runtime, absl::FunctionRef<absl::Status()> attempt);

// The same for an attempt that returns a StatusOr.
template <typename Attempt>
auto RetryFor(Runtime& runtime, Attempt attempt) -> decltype(attempt()) {
  decltype(attempt()) result;
  KDB_RETURN_IF_ERROR(Retry(runtime, [&] {
    result = attempt();
    return result.status();
  }));
  return result;
}

inline std::string MessageOf(const absl::Status& status) { return std::string(status.message()); }

}  // namespace kdb::migrate::follow
