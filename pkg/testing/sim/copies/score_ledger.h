// The model of the sorted set that is copied and renamed (copies.h). Its members never change, and
// each write adds 1 to one score.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::sim {

// Not thread-safe. The checks return the violation, or an empty string.
class ScoreLedger {
 public:
  static constexpr size_t kMembers = 24;
  using Scores = std::array<int64_t, kMembers>;

  // `padding` lengthens each member. With `flushes`, the set may start again from 0 at any time.
  ScoreLedger(size_t padding, bool flushes) : padding_(padding), flushes_(flushes) {}

  std::string Member(size_t member) const;
  // A command that is sent now must see at least these scores.
  const Scores& acknowledged() const { return acknowledged_; }

  // An increment is sent. Its outcome is unknown until one of the next two calls.
  void Offered(size_t member) { ++possible_[member]; }
  void Refused(size_t member) { --possible_[member]; }
  // `before` is the member's acknowledged score when the increment was sent.
  std::string Incremented(size_t member, int64_t before, int64_t score);

  // `listing` has each member and then its score. `least` is from when the copy or read was sent.
  std::string Check(const std::vector<std::string_view>& listing, const Scores& least) const;

 private:
  std::string CheckScore(size_t member, int64_t least, int64_t score) const;

  const size_t padding_;
  const bool flushes_;
  Scores acknowledged_ = {};
  Scores possible_ = {};
};

}  // namespace kdb::sim
