// Counts the blocked clients of a proxy and their keys, for readers that take no lock.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>

#include "pkg/blocking/queues.h"
#include "pkg/blocking/request.h"
#include "pkg/obs/metrics.h"

namespace kdb::blocking {

// For INFO. Any thread may read them.
struct WaiterCounts {
  std::atomic<size_t> clients = 0;
  std::atomic<size_t> with_timeout = 0;
  std::atomic<size_t> keys = 0;        // distinct ones
  std::atomic<size_t> group_keys = 0;  // those of them that XREADGROUP waits for
};

// The const functions are thread-safe. The others need one caller at a time.
class Census {
 public:
  explicit Census(obs::Registry& metrics);

  // XREAD with "$" is left out: it may skip an entry until its ids are fixed.
  void CountClient(const Request& request, bool blocked);
  // The queue of a key has got its first client, or lost its last one.
  void CountKey(const Queue& queue);

  const WaiterCounts& counts() const { return counts_; }
  // False: no pop can follow a push with this signal.
  bool MayAwait(const std::string& signal) const { return awaited_[BucketOf(signal)] != 0; }

 private:
  static constexpr size_t kBuckets = 4096;
  // Counts the queues of a key that have clients, and those of consumer groups among them.
  struct KeyUse {
    size_t queues = 0;
    size_t groups = 0;
  };

  static size_t BucketOf(const std::string& signal) {
    return std::hash<std::string>()(signal) % kBuckets;
  }

  obs::Gauge& blocked_gauge_;
  WaiterCounts counts_;
  std::array<std::atomic<uint32_t>, kBuckets> awaited_ = {};
  std::unordered_map<std::string, KeyUse> key_uses_;  // by signal
};

}  // namespace kdb::blocking
