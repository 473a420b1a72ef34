// Picks a sample of one client's commands, and passes their keys to the proxy's counts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/random.h"
#include "pkg/proxy/hot_keys/key_profile.h"
#include "pkg/proxy/hot_keys/key_rates.h"
#include "pkg/proxy/session/transaction.h"
#include "pkg/redis/command.h"

namespace kdb::proxy {

// Not thread-safe.
class KeyProbe {
 public:
  // A command with more keys gives a random choice of them.
  static constexpr size_t kMostKeys = 16;

  struct Request {
    const redis::Command& command;
    redis::ArgSpan args;
    uint8_t database = 0;
    const Transaction& transaction;  // EXEC stands for its commands
    size_t bytes = 0;
    uint64_t reply = 0;  // its number
  };

  explicit KeyProbe(uint64_t seed) : random_(seed) {}

  void OnCommand(const Request& request, KeyRates& rates, const KeyProfile& profile) {
    const uint32_t weight = rates.sampler().Draw(random_), ratio = profile.ratio();
    const bool profiled = ratio != 0 && random_.OneIn(ratio);
    if (weight != 0 || profiled) Sample(request, weight, profiled, rates);
  }
  // While this is false, OnReply does nothing.
  bool waits() const { return !unanswered_.empty(); }
  void OnReply(uint64_t reply, size_t bytes, Clock::Duration began, Clock::Duration now,
               KeyProfile& profile);

 private:
  struct Sampled {
    std::vector<SampledKey> keys;
    size_t all_keys = 0;
    size_t bytes = 0;
  };

  void Sample(const Request& request, uint32_t weight, bool profiled, KeyRates& rates);
  void AddKeys(const redis::Command& command, redis::ArgSpan args, uint8_t database,
               Sampled& sampled);

  Random random_;
  std::map<uint64_t, Sampled> unanswered_;  // by reply; max-pending bounds them
};

}  // namespace kdb::proxy
