// Names the keys of database 0 that cross-shard transactions lock.
#pragma once

#include <algorithm>
#include <bitset>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "pkg/base/crc32c.h"
#include "pkg/shard/slot.h"

namespace kdb::shard {

// A key's slot, above the key's CRC-32C. Keys with the same id share one lock. Groups store ids, so
// the function never changes.
using KeyId = uint64_t;

inline constexpr KeyId FirstKeyIdOf(Slot slot) { return KeyId{slot} << 32; }
inline KeyId KeyIdOf(std::string_view key, Slot slot) { return FirstKeyIdOf(slot) | Crc32c(key); }
inline KeyId KeyIdOf(std::string_view key) { return KeyIdOf(key, SlotOf(key)); }
inline constexpr Slot SlotOfKeyId(KeyId id) { return static_cast<Slot>(id >> 32); }

// A sorted set of ids. A change takes linear time. Const functions are thread-safe.
class KeySet {
 public:
  KeySet() = default;
  // The ids come from KeyIdOf, in any order, and may repeat.
  explicit KeySet(std::vector<KeyId> ids);
  // Returns nullopt unless the ids ascend, and each has a slot.
  static std::optional<KeySet> Parse(std::span<const uint64_t> ids);

  const std::vector<KeyId>& ids() const { return ids_; }
  const std::bitset<kSlots>& slots() const { return slots_; }
  bool empty() const { return ids_.empty(); }
  size_t size() const { return ids_.size(); }
  bool contains(KeyId id) const {
    return slots_[SlotOfKeyId(id)] && std::ranges::binary_search(ids_, id);
  }
  // `slot` is the key's.
  bool contains(std::string_view key, Slot slot) const {
    return slots_[slot] && contains(KeyIdOf(key, slot));
  }
  bool Intersects(const KeySet& other) const;
  size_t CountIn(Slot slot) const;

  // Returns the ids for which `keep` is true.
  template <typename Keep>
  KeySet Where(Keep keep) const {
    KeySet kept;
    for (const KeyId id : ids_) {
      if (keep(id)) kept.ids_.push_back(id);
    }
    kept.NoteSlots();
    return kept;
  }
  KeySet Without(const KeySet& other) const;
  void Add(const KeySet& other);

  friend bool operator==(const KeySet&, const KeySet&) = default;

 private:
  void NoteSlots();

  std::vector<KeyId> ids_;
  std::bitset<kSlots> slots_;
};

}  // namespace kdb::shard
