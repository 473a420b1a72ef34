// Goes through ranges of an engine's records in steps, to fill a cache with them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/storage/deleted_ranges.h"
#include "pkg/storage/engine.h"

namespace kdb::storage {

// Not thread-safe.
class RangeWalk {
 public:
  using Range = KeyRange;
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

// The index of the range that has the key, if one does. `ranges` are in order.
std::optional<size_t> RangeOf(std::span<const KeyRange> ranges, std::string_view key);

}  // namespace kdb::storage
