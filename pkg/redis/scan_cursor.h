// The two forms of a SCAN cursor. Both name the slot and the hash at which the scan goes on, and 0
// starts and ends a scan.
//
//   long:  slot (10 bits), hash (48). Routers and groups use it.
//   short: slot (10 bits), top of the hash (24), tag (12). It is below 10^14.
//
// Clients get the short form, because JavaScript and Lua keep a cursor in a double, and Lua prints
// only 14 digits. A long cursor in slot 0 can have any value, so the tag cannot be certain: it
// takes one in 2^24 for a short one. pkg/exec/FORMAT.md says how that is kept rare.
#pragma once

#include <cstdint>

namespace kdb::redis {

inline constexpr int kCursorSlotShift = 48;  // of the long form
// A page ends only where the bits of the hash above these change, so the short form can drop them.
inline constexpr int kCursorDroppedBits = 24;
inline constexpr int kCursorTagBits = 12;
// It tells a short cursor from a long one in slot 0.
inline constexpr uint64_t kCursorTag = 0xa5b;
inline constexpr uint64_t kLongCursorEnd = uint64_t{1} << (10 + kCursorSlotShift);
inline constexpr uint64_t kShortCursorEnd = kLongCursorEnd >> kCursorDroppedBits << kCursorTagBits;
static_assert(kShortCursorEnd <= 100'000'000'000'000);

constexpr bool IsShortCursor(uint64_t cursor) {
  return cursor < kShortCursorEnd && cursor % (uint64_t{1} << kCursorTagBits) == kCursorTag;
}

// Clears the bits of a hash or a long cursor that the short form lacks.
constexpr uint64_t RoundCursorDown(uint64_t cursor) {
  return cursor >> kCursorDroppedBits << kCursorDroppedBits;
}

// Takes either form.
constexpr uint64_t LongCursor(uint64_t cursor) {
  return IsShortCursor(cursor) ? cursor >> kCursorTagBits << kCursorDroppedBits : cursor;
}

// Takes either form. It returns 0 unchanged, and also a place that only the long form can name.
constexpr uint64_t ShortCursor(uint64_t cursor) {
  if (cursor == 0 || cursor >= kLongCursorEnd || cursor != RoundCursorDown(cursor)) return cursor;
  return cursor >> kCursorDroppedBits << kCursorTagBits | kCursorTag;
}

}  // namespace kdb::redis
