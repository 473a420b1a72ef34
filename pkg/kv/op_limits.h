// The limit that apply checks before it executes a write.
#pragma once

#include <cstddef>

namespace kdb::kv {

// A short new key takes about 900 bytes until it is written, and an op may take a little over four
// times op-memory. exec::WideWrite bounds longer keys.
inline constexpr size_t MaxKeysOfWrite(size_t max_op_bytes) { return max_op_bytes / 200; }

}  // namespace kdb::kv
