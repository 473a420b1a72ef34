// Which I/O thread serves which client: as few threads as carry the load. Commands that meet
// on one thread share batches, and a batch costs a shard group about the same whatever its size.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "pkg/base/mutex.h"

namespace kdb::proxy {

// Thread-safe.
class ThreadPacking {
 public:
  // Of one core. A thread beyond kFull is helped by one more; all do with one less if that leaves
  // them below kRoomy.
  static constexpr double kFull = 0.7;
  static constexpr double kRoomy = 0.4;
  // Loads of the first thread in a row that it takes.
  static constexpr int kFullFor = 2;
  static constexpr int kRoomyFor = 40;

  explicit ThreadPacking(size_t threads) : threads_(threads), loads_(threads) {}

  // Changes with the load; who is on another thread then moves when it is at rest.
  size_t ThreadOf(uint64_t client) const { return client % used(); }
  // For a client whose command would hold up the others: a thread without them, if there is one.
  size_t ThreadApart(uint64_t client) const {
    return used() < threads_ ? threads_ - 1 : ThreadOf(client);
  }
  size_t used() const { return used_.load(std::memory_order_relaxed); }

  // What part of a core `thread` used since it last said so, which each does regularly. When the
  // first does, it is decided.
  void Note(size_t thread, double load);

 private:
  void Decide() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const size_t threads_;
  std::atomic<size_t> used_ = 1;
  Mutex mu_;
  std::vector<double> loads_ ABSL_GUARDED_BY(mu_);
  int full_ ABSL_GUARDED_BY(mu_) = 0;
  int roomy_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace kdb::proxy
