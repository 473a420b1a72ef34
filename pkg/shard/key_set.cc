#include "pkg/shard/key_set.h"

#include <functional>
#include <iterator>
#include <utility>

namespace kdb::shard {

KeySet::KeySet(std::vector<KeyId> ids) : ids_(std::move(ids)) {
  std::ranges::sort(ids_);
  ids_.erase(std::unique(ids_.begin(), ids_.end()), ids_.end());
  NoteSlots();
}

std::optional<KeySet> KeySet::Parse(std::span<const uint64_t> ids) {
  if (std::ranges::adjacent_find(ids, std::greater_equal()) != ids.end()) return std::nullopt;
  if (!ids.empty() && ids.back() >= FirstKeyIdOf(kSlots)) return std::nullopt;
  KeySet keys;
  keys.ids_.assign(ids.begin(), ids.end());
  keys.NoteSlots();
  return keys;
}

bool KeySet::Intersects(const KeySet& other) const {
  if (size() > other.size()) return other.Intersects(*this);
  return std::ranges::any_of(ids_, [&other](KeyId id) { return other.contains(id); });
}

size_t KeySet::CountIn(Slot slot) const {
  if (!slots_[slot]) return 0;
  return static_cast<size_t>(std::ranges::upper_bound(ids_, slot, {}, SlotOfKeyId) -
                             std::ranges::lower_bound(ids_, slot, {}, SlotOfKeyId));
}

KeySet KeySet::Without(const KeySet& other) const {
  KeySet rest;
  rest.ids_.reserve(size());
  std::ranges::set_difference(ids_, other.ids_, std::back_inserter(rest.ids_));
  rest.NoteSlots();
  return rest;
}

void KeySet::Add(const KeySet& other) {
  std::vector<KeyId> all;
  all.reserve(size() + other.size());
  std::ranges::set_union(ids_, other.ids_, std::back_inserter(all));
  ids_ = std::move(all);
  slots_ |= other.slots_;
}

void KeySet::NoteSlots() {
  for (const KeyId id : ids_) slots_[SlotOfKeyId(id)] = true;
}

}  // namespace kdb::shard
