// Fills a key cache with the keys that an engine has, in steps.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "pkg/storage/engine.h"
#include "pkg/storage/key_cache.h"

namespace kdb::storage {

// Not thread-safe.
class KeyLearner {
 public:
  using Ranges = std::vector<std::pair<std::string, std::string>>;  // [first, second), in order

  // `cache` outlives it, and may take `cache_bytes`.
  KeyLearner(KeyCache& cache, size_t cache_bytes, Ranges ranges);

  bool has_ranges() const { return !ranges_.empty(); }
  void Restart() { progress_ = {}; }
  // Reads about `most` more keys. Nobody writes to `engine` meanwhile. False: the cache is
  // complete, or will not be.
  bool Step(const Engine& engine, size_t most);

 private:
  struct Progress {
    size_t ranges = 0;  // whole
    std::string next;   // key
    size_t bytes = 0;
  };

  KeyCache& cache_;
  const size_t most_bytes_;  // to read
  const Ranges ranges_;
  Progress progress_;
};

}  // namespace kdb::storage
