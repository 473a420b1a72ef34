// Says how long the archive may hold writes for one mark.
#pragma once

#include <algorithm>
#include <chrono>

namespace kdb::backup {

// A hold normally ends when all groups have answered. The limit only counts if one is slow.
class HoldLimit {
 public:
  static constexpr std::chrono::milliseconds kShortest{20};
  static constexpr std::chrono::milliseconds kLongest{320};
  // Five seconds without a mark are a gap, so the limit must grow sooner.
  static constexpr int kFailuresToDouble = 2;
  static constexpr int kSuccessesToHalve = 60;

  std::chrono::milliseconds limit() const { return limit_; }

  void Failed() {
    successes_ = 0;
    if (++failures_ >= kFailuresToDouble) limit_ = std::min(2 * limit_, kLongest);
  }
  void Succeeded() {
    failures_ = 0;
    if (++successes_ < kSuccessesToHalve) return;
    successes_ = 0;
    limit_ = std::max(limit_ / 2, kShortest);
  }

 private:
  std::chrono::milliseconds limit_ = kShortest;
  int failures_ = 0;  // these two count in a row
  int successes_ = 0;
};

}  // namespace kdb::backup
