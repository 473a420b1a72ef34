// Goes through ranges of an engine's records in steps, to fill a cache with them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/storage/engine.h"

namespace kdb::storage {

// Not thread-safe.
class RangeWalk {
 public:
  using Range = std::pair<std::string, std::string>;  // [first, second)
  enum class State : uint8_t { kUnderWay, kComplete, kGivenUp };
  // False: the cache is full.
  using Visit = absl::FunctionRef<bool(std::string_view key, std::string_view value)>;

  // `ranges` are in order, and outlive it. It gives up when it has read `most_bytes`.
  RangeWalk(std::span<const Range> ranges, size_t most_bytes)
      : ranges_(ranges), most_bytes_(most_bytes) {}

  void Restart() { progress_ = {}; }
  // Visits about `most` more records, or fewer long ones. Nobody writes to `engine` meanwhile.
  // Errors are those of the engine's scan.
  absl::StatusOr<State> Step(const Engine& engine, size_t most, Visit visit);

 private:
  struct Progress {
    size_t ranges = 0;  // whole
    std::string next;   // key
    size_t bytes = 0;
  };

  const std::span<const Range> ranges_;
  const size_t most_bytes_;
  Progress progress_;
};

// Whether one of `ranges`, which are in order, has the key.
bool InRanges(std::span<const RangeWalk::Range> ranges, std::string_view key);

}  // namespace kdb::storage
