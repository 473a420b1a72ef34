// A fingerprint of a replica's state or of a range of it, to compare replicas at the same applied
// index.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "pkg/hashcheck/hash_range.h"
#include "pkg/storage/engine.h"

namespace kdb::hashcheck {

// Of every record, system records included, in bounded steps. Not against adversaries. Not
// thread-safe.
class StateHasher {
 public:
  StateHasher() = default;
  explicit StateHasher(HashRange range) : next_(std::move(range.start)), left_(range.bytes) {}

  // Goes on for about `bytes` of records, and at least one. Returns how many they were. Every call
  // gets the same snapshot.
  absl::StatusOr<size_t> Step(const storage::Reader& snapshot, size_t bytes);
  bool done() const { return done_; }
  uint64_t digest() const { return digest_; }
  // Once done, returns the start of the next range. It is empty at the end of the state.
  const std::string& next_start() const { return next_; }

 private:
  uint64_t digest_ = 0;
  std::string next_;                        // the least key not seen yet
  uint64_t left_ = UINT64_MAX;              // bytes of the range
  std::optional<std::string> last_prefix_;  // of the key that used them up
  bool done_ = false;
};

// Hashes the whole state at once.
absl::StatusOr<uint64_t> StateDigest(const storage::Reader& reader);

}  // namespace kdb::hashcheck
