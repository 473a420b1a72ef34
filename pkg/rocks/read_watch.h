// Tells how long table reads take, including reads that never end.
#pragma once

#include <array>
#include <atomic>

#include "pkg/base/clock.h"

namespace kdb::rocks {

// Readers take no lock and read no clock. They count themselves in the open one of two generations,
// and the watcher times how long the closed generation takes to drain.
class ReadWatch {
 public:
  // Lives for one read, on any thread.
  class Read {
   public:
    explicit Read(ReadWatch& watch) : count_(watch.reads_[watch.open_]) { ++count_; }
    ~Read() { --count_; }
    Read(const Read&) = delete;
    Read& operator=(const Read&) = delete;

   private:
    std::atomic<int>& count_;
  };

  // Returns a lower bound of the oldest unfinished read's age. One thread calls it regularly.
  Clock::Duration Oldest(Clock::Duration now) {
    if (reads_[open_ ^ 1] == 0) {
      open_ ^= 1;
      closed_at_ = now;
    }
    return now - closed_at_;
  }

 private:
  std::array<std::atomic<int>, 2> reads_{};
  std::atomic<unsigned> open_ = 0;
  Clock::Duration closed_at_{0};
};

}  // namespace kdb::rocks
