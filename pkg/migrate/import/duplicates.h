// Finds a member that a collection has twice, in bounded memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

namespace kdb::migrate {

// It compares hashes of 128 bits. If they do not all fit, each pass over the members compares the
// next range of hashes. Not thread-safe.
class DuplicateFinder {
 public:
  // It keeps at most `capacity` hashes, which must be at least 4.
  explicit DuplicateFinder(size_t capacity) : capacity_(capacity) {}

  // Begins another collection.
  void Reset();
  void Add(std::string_view member);
  // Ends a pass. Returns whether the caller must add all members again.
  bool NeedsAnotherPass();
  // Valid after the last pass.
  bool found() const { return found_; }

 private:
  void Compare();

  const size_t capacity_;
  std::vector<std::pair<uint64_t, uint64_t>> hashes_;
  // The pass covers the hashes whose first half is in this closed range.
  uint64_t lowest_ = 0;
  uint64_t highest_ = UINT64_MAX;
  bool found_ = false;
};

}  // namespace kdb::migrate
