// The keys of the workload. A log is a string or a list to which each write appends its token. A
// family is a few keys with a common prefix, which are always set or removed together.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/shard/slot.h"

namespace kdb::order {

using Words = std::vector<std::string>;

// The keys lie in a few slots, called places, that are evenly spread. Each has a string and a list.
inline constexpr size_t kPlaces = 6;
inline constexpr size_t kLogs = 2 * kPlaces;
constexpr bool IsList(size_t log) { return log >= kPlaces; }

// All connections write the shared family. Each other family has one writer.
inline constexpr size_t kSharedFamily = 0;
inline constexpr size_t kFamilies = 24;
inline constexpr size_t kFamilyKeys = 3;

inline constexpr size_t kTokenBytes = 8;
std::string Token(size_t call);
// Returns the calls whose tokens are anywhere in `bytes`, in that order.
std::vector<size_t> TokensIn(std::string_view bytes);

struct KeySizes {
  size_t shared_family = kFamilyKeys;  // keys; the additional ones have no tag
  size_t wide_entry = kTokenBytes;     // bytes that a write appends to the first log
};

class Keys {
 public:
  // With the default sizes. Each place also has a sorted set, a stream and an index.
  static constexpr size_t kMost = kLogs + 3 * kPlaces + kFamilies * kFamilyKeys;

  explicit Keys(KeySizes sizes = {});

  static shard::Slot SlotOf(size_t place);
  std::string At(size_t place, std::string_view stem) const;

  std::string Log(size_t log) const { return At(log % kPlaces, IsList(log) ? "list" : "string"); }
  static std::string StringPattern() { return "o:string*"; }
  // A write makes the log longer by this many bytes or elements.
  size_t Growth(size_t log) const;
  std::string Entry(size_t log, size_t call) const;

  Words Family(size_t family) const;
  size_t FamilySize(size_t family) const;
  static std::string FamilyPattern(size_t family);
  static size_t PlaceOf(size_t family, size_t nth) { return (family + 2 * nth) % kPlaces; }

 private:
  KeySizes sizes_;
  Words tags_;  // by place
};

}  // namespace kdb::order
