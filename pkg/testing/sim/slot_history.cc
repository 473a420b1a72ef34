#include "pkg/testing/sim/slot_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace kdb::sim {

void SlotHistory::Note(shard::Slot slot, Time time, uint64_t digest) {
  if (DigestAt(slot, time) != digest) changes_[slot].push_back({time, digest});
}

uint64_t SlotHistory::DigestAt(shard::Slot slot, Time time) const {
  const std::vector<Change>& changes = changes_[slot];
  const auto next = std::ranges::upper_bound(changes, time, {}, &Change::time);
  return next == changes.begin() ? 0 : std::prev(next)->digest;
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
      const uint64_t digest = DigestAt(slot, time);
      return digest != state[slot] && digest != kLent;
    };
    if (std::ranges::all_of(moments, differs)) {
      return fmt::format("slot {} has records that it never had during the mark", slot);
    }
    std::erase_if(fitting, differs);
  }
  return fitting.empty() ? "its slots are of different moments" : "";
}

}  // namespace kdb::sim
