// The limits of one script.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kdb::script {

// They decide results, so they are the same on every replica.
struct Limits {
  int64_t steps = 200'000'000;
  size_t memory_bytes = 128 << 20;
};

}  // namespace kdb::script
