// What a script may use. Work is counted in steps and never timed, so that a script ends at the
// same point on every replica.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "pkg/script/value.h"

namespace kdb::script {

// An error that pcall can catch.
struct ScriptError {
  Value value;
};

// Ends the script whatever it catches: a limit was reached. `reason` is for the client.
struct Stopped {
  std::string reason;
  std::string_view advice = {};  // a literal, which follows the reason from kStepLevel on
};

// The host could not go on; the script must leave no result.
struct HostFailed {
  absl::Status status;
};

class Meter {
 public:
  explicit Meter(int64_t steps = INT64_MAX) : left_(steps), limit_(steps) {}

  // One step is about one instruction of the machine, or 64 bytes copied.
  void Spend(uint64_t steps) {
    left_ -= static_cast<int64_t>(steps);
    if (left_ < 0) [[unlikely]]
      Stop();
  }
  void SpendBytes(size_t bytes) { Spend(bytes / 64); }
  // The same for callers that cannot be left by an exception: false when nothing is left.
  bool TrySpend(uint64_t steps) {
    left_ -= static_cast<int64_t>(steps);
    return left_ >= 0;
  }
  // The next step ends the script, with this error.
  void Exhaust(std::string_view reason) {
    left_ = -1;
    reason_ = reason;
  }
  int64_t used() const { return limit_ - left_; }

 private:
  [[noreturn]] void Stop() const;

  int64_t left_;
  int64_t limit_;
  std::string reason_;
};

}  // namespace kdb::script
