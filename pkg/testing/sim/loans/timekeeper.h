// A client whose scripts read TIME, on one key or on two of different groups.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "pkg/testing/sim/loans/bank_client.h"

namespace kdb::sim {

// All timekeepers share this state. The scripts name their keys, and never create them.
class TimeReadings {
 public:
  static constexpr size_t kKeys = 3;

  // Returns the latest time that an ended call has read for the key, in microseconds.
  int64_t Latest(size_t key) const { return keys_[key].empty() ? 0 : *keys_[key].rbegin(); }
  // Takes the time of a run whose call began when Latest was `before_us`. Returns a violation, or
  // nothing.
  std::string Add(size_t key, int64_t before_us, int64_t time_us);

 private:
  std::vector<std::set<int64_t>> keys_{kKeys};
};

// Not thread-safe.
class Timekeeper final : public BankClient {
 public:
  // All three outlive it.
  Timekeeper(World& world, SimProxy& proxy, TimeReadings& readings)
      : BankClient(world, proxy, proxy.name() + "time"), readings_(readings) {}

 private:
  struct Use {
    size_t key;
    int64_t before_us;
  };

  void Act() override;
  // Returns a call of the script on these keys.
  Words DrawScript(const std::vector<Use>& uses);
  void Judge(const std::vector<Use>& uses, const resp::Reply& time);

  TimeReadings& readings_;
};

}  // namespace kdb::sim
