// Bits of strings, as Redis numbers them: bit 0 is the highest of the first byte.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/exec/budget.h"

namespace kdb::exec {

// How far into a string a bit may be read. Reading creates nothing, so it may go beyond any value.
inline size_t ReadableBytes(const Environment& env) {
  return HasBudgets(env) ? env.limits.max_readable_bytes : env.limits.max_value_bytes;
}

// Behind the string's end they are 0.
inline bool BitAt(std::string_view bytes, uint64_t at) {
  return at / 8 < bytes.size() && (static_cast<uint8_t>(bytes[at / 8]) >> (7 - at % 8) & 1) != 0;
}

// `bytes` has it.
inline void SetBitAt(std::string& bytes, uint64_t at, bool on) {
  const auto mask = static_cast<uint8_t>(0x80 >> (at % 8));
  const auto byte = static_cast<uint8_t>(bytes[at / 8]);
  bytes[at / 8] = static_cast<char>(on ? byte | mask : byte & ~mask);
}

// Pads it with zero bytes until it has the bit.
inline void GrowToBit(std::string& bytes, uint64_t at) {
  bytes.resize(std::max<size_t>(bytes.size(), at / 8 + 1), '\0');
}

}  // namespace kdb::exec
