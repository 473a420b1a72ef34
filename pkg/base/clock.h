// Time comes in by constructor: the process's clocks in servers, a simulated one in tests.
#pragma once

#include <time.h>

#include <chrono>
#include <cstdint>

namespace kdb {

// As deadlines are given.
using SteadyTime = std::chrono::steady_clock::time_point;

// Thread-safe.
class Clock {
 public:
  using Duration = std::chrono::nanoseconds;

  virtual ~Clock() = default;
  // Since an arbitrary start; never goes back. Not comparable between processes.
  virtual Duration Monotonic() const = 0;
  SteadyTime Now() const { return SteadyTime(Monotonic()); }
  // Like Monotonic, but it also counts the time that the machine was suspended. Leases need that.
  virtual Duration SinceBoot() const { return Monotonic(); }
  // Milliseconds since the Unix epoch; may jump either way.
  virtual int64_t WallMillis() const = 0;
  // The same time in microseconds, as finely as this clock knows it.
  virtual int64_t WallMicros() const { return WallMillis() * 1000; }
  // What the calling thread has computed for, since an arbitrary start.
  virtual Duration ThreadCpu() const { return Monotonic(); }
};

inline double Seconds(Clock::Duration span) { return std::chrono::duration<double>(span).count(); }

class SystemClock final : public Clock {
 public:
  Duration Monotonic() const override {
    return std::chrono::steady_clock::now().time_since_epoch();
  }
  int64_t WallMillis() const override { return WallMicros() / 1000; }
  int64_t WallMicros() const override {
    return std::chrono::duration_cast<std::chrono::microseconds>(
               std::chrono::system_clock::now().time_since_epoch())
        .count();
  }
  Duration SinceBoot() const override { return Read(CLOCK_BOOTTIME); }
  Duration ThreadCpu() const override { return Read(CLOCK_THREAD_CPUTIME_ID); }

 private:
  static Duration Read(clockid_t clock) {
    timespec time{};
    ::clock_gettime(clock, &time);
    return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
  }
};

}  // namespace kdb
