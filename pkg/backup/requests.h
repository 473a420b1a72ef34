// Makes requests to a store side by side, and returns their results in the order of their start.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <iterator>
#include <utility>

namespace kdb::backup {

// Limits the objects that one Requests has in memory, unless a single one is larger.
inline constexpr uint64_t kMaxBytesUnderWay = 64 << 20;
inline constexpr std::chrono::milliseconds kRequestPoll{50};

// With a width of 1 it starts no thread: Next makes the request, so a simulation stays
// deterministic. The destructor waits for the requests that have begun, and drops the others.
// Not thread-safe.
template <typename Result>
class Requests {
 public:
  // While Next waits for another thread, it calls `meanwhile` after each `poll`.
  explicit Requests(
      int width, std::function<void()> meanwhile = [] {},
      std::chrono::milliseconds poll = kRequestPoll)
      : width_(width), meanwhile_(std::move(meanwhile)), poll_(poll) {}

  bool empty() const { return running_.empty(); }
  // Whether a further request would begin at once.
  bool HasRoom(uint64_t bytes) const { return waiting_.empty() && Fits(bytes); }

  // The request begins when there is room. `bytes` is the memory that it or its result takes.
  void Add(uint64_t bytes, std::function<Result()> request) {
    waiting_.push_back({bytes, std::move(request)});
    Begin();
  }

  // Returns the result of the oldest request, which must exist.
  Result Next() {
    Running oldest = std::move(running_.front());
    running_.pop_front();
    while (oldest.result.wait_for(poll_) == std::future_status::timeout) meanwhile_();
    Result result = oldest.result.get();
    bytes_ -= oldest.bytes;
    Begin();
    return result;
  }

 private:
  struct Waiting {
    uint64_t bytes = 0;
    std::function<Result()> request;
  };
  struct Running {
    uint64_t bytes = 0;
    std::future<Result> result;
  };

  bool Fits(uint64_t bytes) const {
    return empty() || (std::ssize(running_) < width_ && bytes_ + bytes <= kMaxBytesUnderWay);
  }

  void Begin() {
    const std::launch how = width_ > 1 ? std::launch::async : std::launch::deferred;
    for (; !waiting_.empty() && Fits(waiting_.front().bytes); waiting_.pop_front()) {
      Waiting& next = waiting_.front();
      bytes_ += next.bytes;
      running_.push_back({next.bytes, std::async(how, std::move(next.request))});
    }
  }

  const int width_;
  const std::function<void()> meanwhile_;
  const std::chrono::milliseconds poll_;
  std::deque<Waiting> waiting_;
  std::deque<Running> running_;
  uint64_t bytes_ = 0;  // of the running ones
};

}  // namespace kdb::backup
