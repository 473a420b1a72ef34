// The syntax of patterns (Lua 5.1 Reference Manual, section 5.4.1): a pattern is a row of items.
#pragma once

#include <array>
#include <cstdint>

namespace kdb::script {

struct ByteSet {
  constexpr bool Has(char c) const {
    const auto byte = static_cast<uint8_t>(c);
    return ((words[byte / 64] >> (byte % 64)) & 1) != 0;
  }

  std::array<uint64_t, 4> words;
};

// Has no default values, so that an array of items costs nothing until it is used.
struct PatternItem {
  enum class Kind : uint8_t {
    kOne,        // a byte of `bytes`
    kOptional,   // the same with ?
    kLongest,    // with * or +
    kShortest,   // with -
    kOpen,       // (
    kClose,      // )
    kPosition,   // ()
    kCopy,       // %1
    kBalanced,   // %bxy
    kFrontier,   // %f[set]
    kAtEnd,      // $ as the last character
    kMalformed,  // raises `error` when a match reaches it
  };

  Kind kind;
  uint8_t least;  // kLongest: 0 for *, 1 for +
  char opener;    // kBalanced
  char closer;
  int capture;  // kCopy: 0 for %1
  ByteSet bytes;
  uint64_t set_steps;  // the extra cost of testing a byte against a set in brackets
  const char* next;    // the text of the next item
  const char* error;
};

// Parses the item at `text`, which is not empty and ends with a NUL. Sets only the fields that its
// kind uses.
void ParsePatternItem(const char* text, PatternItem& item);

}  // namespace kdb::script
