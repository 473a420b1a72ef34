// Parsers of the arguments of bitmap commands; as those of parse.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/redis/parse.h"

namespace kdb::redis {

// SETBIT and GETBIT: the offset of a bit in a string of `max_bytes`, or the error that says so.
absl::StatusOr<uint64_t> BitOffset(std::string_view text, size_t max_bytes);

// The last arguments of BITCOUNT and BITPOS. Both ends are inclusive; negative ones count from the
// end of the string.
struct BitRange {
  int64_t start = 0;
  int64_t end = -1;
  bool in_bits = false;  // else in bytes
  bool has_end = false;
};

// `args` is what follows the key: nothing, or start end [BYTE | BIT].
absl::StatusOr<BitRange> ParseBitCountRange(ArgSpan args);
// `args` is what follows the bit: nothing, or start [end [BYTE | BIT]].
absl::StatusOr<BitRange> ParseBitPosRange(ArgSpan args);

// Those from kDiff on need kHoldLevel.
enum class BitOperation : uint8_t { kAnd, kOr, kXor, kNot, kDiff, kDiff1, kAndOr, kOne };
absl::StatusOr<BitOperation> ParseBitOperation(std::string_view name, uint32_t level);

// One step of BITFIELD.
struct BitFieldStep {
  enum class Kind : uint8_t { kGet, kSet, kIncrBy };
  enum class Overflow : uint8_t { kWrap, kSaturate, kFail };

  Kind kind = Kind::kGet;
  Overflow overflow = Overflow::kWrap;
  bool is_signed = false;
  unsigned width = 0;  // in bits: 1 - 64 if signed, else 1 - 63
  uint64_t offset =
      0;  // in bits, below that of `max_bytes`; the last bit is too, unless it is read
  int64_t operand = 0;  // of kSet and kIncrBy
};

// `args` is the whole command, BITFIELD key ... Fields that are only read may lie within
// `max_read_bytes`.
absl::StatusOr<std::vector<BitFieldStep>> ParseBitField(ArgSpan args, size_t max_bytes,
                                                        size_t max_read_bytes);

}  // namespace kdb::redis
