// The price of each kind of work in a script. Prices decide where a script ends, so they belong to
// the apply level.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "pkg/script/program.h"

namespace kdb::script {

// A comment names the units in which the work is counted.
enum class Cost : uint8_t {
  // Memory.
  kAllocation,      // bytes
  kInterning,       // bytes
  kInterningDraft,  // bytes
  kBucketHops,      // strings passed
  kBucketBytes,     // bytes compared there
  kBucketGrowth,    // buckets
  kStringHash,      // bytes
  kMarking,         // values of an object
  kSweeping,        // objects and buckets
  kSaving,

  // Tables.
  kHopsToMiss,  // colliding keys passed
  kHopsToHit,   // the same
  kRehash,      // slots
  kNextKey,     // empty slots passed
  kProbes,      // slots that # looks at
  kElements,    // elements that a library function reads or writes
  kUnpacking,   // values
  kSortComparison,

  // Calls.
  kNativeCall,  // arguments
  kNestedCall,
  kValues,     // values moved in the stack, or frames passed
  kSelection,  // results
  kMetatableHop,
  kCatch,      // native functions left
  kUnwinding,  // the same, by a coroutine or a decoder
  kCompiling,  // bytes
  kRegistration,
  kRegisteredText,  // bytes

  // Numbers.
  kNumeral,        // bytes
  kNumeralInBase,  // bytes
  kParsingFraction,
  kPrintingInteger,
  kPrintingFraction,
  kPrintf,          // bytes printed
  kPrintfFraction,  // the size of the binary exponent
  kPower,
  kSeries,
  kTrigonometry,
  kRemainder,  // the distance of the binary exponents

  // Strings.
  kComparing,     // bytes
  kJoining,       // pieces
  kAppending,     // bytes
  kScanning,      // bytes
  kRepeating,     // copies
  kLongText,      // bytes of a pattern, a format or JSON
  kWholeSubject,  // bytes that a plain search may pass
  kSearching,     // bytes that it did pass, more for a long text
  kPatternStep,
  kPatternSet,   // PatternItem::set_steps
  kPatternItem,  // bytes parsed
  kBalancing,    // bytes
  kSha1,         // bytes

  // Codecs and commands.
  kToken,
  kJsonString,  // bytes
  kJsonNumber,  // bytes
  kEscape,
  kStructField,
  kCommand,  // arguments
  kCommandError,
  kReadingReply,
  kWritingReply,
};
inline constexpr size_t kCostCount = static_cast<size_t>(Cost::kWritingReply) + 1;
inline constexpr size_t kOpCount = static_cast<size_t>(Op::kVarargs) + 1;

// The price is `fixed` ticks, and `ticks` more for every 2^shift units.
struct Rate {
  uint16_t fixed = 0;
  uint16_t ticks = 0;
  uint32_t shift = 0;
};

// Prices are in ticks. Below kPriceLevel a tick is a step. From there on, it is a sixteenth of a
// step, and stands for about a nanosecond.
struct Prices {
  int64_t ticks_per_step = 1;
  uint32_t most_for_distance = 0;  // the highest price of Heap::Touch
  std::array<uint8_t, kOpCount> ops = {};
  std::array<Rate, kCostCount> rates = {};
};

const Prices& PricesOf(uint32_t apply_level);

}  // namespace kdb::script
