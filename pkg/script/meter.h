// What a script may use. Work is counted in steps and never timed, so that a script ends at the
// same point on every replica.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "pkg/script/prices/prices.h"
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

// Its callers count in steps. Inside, it counts in the ticks of prices/prices.h.
class Meter {
 public:
  explicit Meter(int64_t steps = INT64_MAX, uint32_t apply_level = 0);

  // These end the script when nothing is left.
  void Pay(Op op) { Take(prices_->ops[static_cast<size_t>(op)]); }
  void Pay(Cost cost, uint64_t units = 0) {
    const Rate& rate = prices_->rates[static_cast<size_t>(cost)];
    left_ -= static_cast<int64_t>(rate.fixed + (units >> rate.shift) * rate.ticks);
    // Work that is free at this apply level must not move the point where the script ends.
    if (left_ < 0 && (rate.fixed != 0 || rate.ticks != 0)) [[unlikely]]
      Stop();
  }
  void Spend(uint64_t steps) { Take(static_cast<int64_t>(steps) * prices_->ticks_per_step); }

  // For callers that cannot be left by an exception: false when nothing is left.
  bool TrySpend(uint64_t steps) {
    left_ -= static_cast<int64_t>(steps) * prices_->ticks_per_step;
    return left_ >= 0;
  }
  // A later payment notices if this was too much.
  void AddTicks(uint32_t ticks) { left_ -= ticks; }
  // The next step ends the script, with this error.
  void Exhaust(std::string_view reason) {
    left_ = -1;
    reason_ = reason;
  }
  // In steps, rounded up. From kPriceLevel on, it is at most one above the limit.
  int64_t used() const;
  const Prices& prices() const { return *prices_; }

 private:
  void Take(int64_t ticks) {
    left_ -= ticks;
    if (left_ < 0) [[unlikely]]
      Stop();
  }
  [[noreturn]] void Stop() const;

  const Prices* prices_;
  int64_t limit_;  // in steps
  int64_t left_;   // in ticks
  std::string reason_;
};

}  // namespace kdb::script
