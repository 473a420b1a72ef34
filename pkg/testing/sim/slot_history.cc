#include "pkg/testing/sim/slot_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace kdb::sim {
namespace {

// Pages and garbage do not name their key, so they do not count beside a locked key.
uint64_t DigestOutside(const SlotLocks& locks, const SlotDigest& digest) {
  if (!locks.any()) return digest.all;
  if (locks.whole) return 0;
  uint64_t sum = 0;
  for (const auto& [key, of_key] : digest.keys)
    sum += std::ranges::count(locks.keys, key) ? 0 : of_key;
  return sum;
}

}  // namespace

void SlotHistory::Note(shard::Slot slot, Time time, const SlotDigest& digest,
                       const SlotLocks& locks) {
  const Change& last = StateAt(slot, time);
  const uint64_t free = DigestOutside(locks, digest);
  if (last.digest != free || last.locks != locks) changes_[slot].push_back({time, locks, free});
}

const SlotHistory::Change& SlotHistory::StateAt(shard::Slot slot, Time time) const {
  const std::vector<Change>& changes = changes_[slot];
  const auto next = std::ranges::upper_bound(changes, time, {}, &Change::time);
  return next == changes.begin() ? empty_ : *std::prev(next);
}

std::string SlotHistory::Compare(const SlotDigests& state, Time from, Time to) const {
  std::set<Time> moments{from};
  for (const std::vector<Change>& changes : changes_) {
    for (const Change& change : changes) {
      if (from < change.time && change.time <= to) moments.insert(change.time);
    }
  }
  std::set<Time> fitting = moments;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    auto differs = [&](Time time) {
      const Change& then = StateAt(slot, time);
      return then.digest != DigestOutside(then.locks, state[slot]);
    };
    if (std::ranges::all_of(moments, differs)) {
      return fmt::format("slot {} has records that it never had during the mark", slot);
    }
    std::erase_if(fitting, differs);
  }
  return fitting.empty() ? "its slots are of different moments" : "";
}

}  // namespace kdb::sim
