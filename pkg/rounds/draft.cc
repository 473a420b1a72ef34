#include "pkg/rounds/draft.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

namespace kdb::rounds {

void Company::Add(const Member& member, Locking locking) {
  AddClient(member);
  if (locking == Locking::kSlots) {
    locked_slots_ |= member.slots;
    return;
  }
  slots_of_keys_ |= member.slots;
  for (const shard::KeyId key : member.keys.ids()) ++keys_[key];
}

bool Company::Conflicts(const Member& member, Locking locking) const {
  if ((locked_slots_ & member.slots).any()) return true;
  if (locking == Locking::kSlots) return (slots_of_keys_ & member.slots).any();
  return std::ranges::any_of(member.keys.ids(), [this](auto key) { return keys_.contains(key); });
}

bool Draft::HasRoomFor(const Member& member, Locking its_locking) const {
  if (members.empty()) return true;
  if ((locking == Locking::kSlots) != (its_locking == Locking::kSlots) ||
      members.front().WaitsForExpiry() != member.WaitsForExpiry() ||
      members.size() >= std::min(max_ops, member.max_company) ||
      bytes + member.op->bytes() > kMaxBytes) {
    return false;
  }
  if (locking != Locking::kSlots) return company.keys().size() + member.keys.size() <= kMaxKeys;
  const SlotSet& slots = company.locked_slots();
  return members.size() < kMaxOpsWithSlots &&
         (slots | member.slots).count() <= std::max(kMaxSlots, slots.count());
}

void Draft::Add(Member member, Locking its_locking, const std::vector<uint64_t>& its_groups) {
  if (groups != its_groups) {
    std::vector<uint64_t> all;
    std::ranges::set_union(groups, its_groups, std::back_inserter(all));
    groups = std::move(all);
  }
  if (its_locking == Locking::kKeysInOrder) locking = its_locking;
  company.Add(member, locking);
  bytes += member.op->bytes();
  max_ops = std::min(max_ops, member.max_company);
  members.push_back(std::move(member));
}

// The home's keys need no lock, so a hot key goes first. The checksum then acts as a random draw
// that all proxies agree on: rounds on the same keys do not lock each other's home.
shard::KeyId Draft::KeyOfHome(absl::FunctionRef<size_t(shard::Slot)> load) const {
  constexpr uint32_t kUsesOfHotKey = 3;  // two ops of a large batch often share a key by chance
  std::tuple<uint32_t, size_t, uint32_t, shard::KeyId> best;
  for (const auto& [key, uses] : company.keys()) {
    best =
        std::max(best, {uses >= kUsesOfHotKey ? uses : 0, SIZE_MAX - load(shard::SlotOfKeyId(key)),
                        static_cast<uint32_t>(key), key});
  }
  return std::get<3>(best);
}

}  // namespace kdb::rounds
