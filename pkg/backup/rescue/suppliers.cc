#include "pkg/backup/rescue/suppliers.h"

#include <algorithm>
#include <limits>
#include <map>
#include <tuple>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/kv/slots.h"
#include "pkg/shard/rebalance.h"
#include "pkg/shard/rescues.h"
#include "pkg/shard/slot_table.h"

namespace kdb::backup {
namespace {

using ClaimKinds = backuppb::SlotClaim;
using Rescued = catalog::RescuedSlots;

class SupplierChoice {
 public:
  SupplierChoice(const catalog::Catalog& catalog, std::span<const Candidate> candidates)
      : catalog_(catalog), candidates_(candidates) {
    for (const catalog::SlotRange& range : catalog.slots()) {
      for (uint32_t slot = range.first(); slot <= range.last(); ++slot) {
        owners_.at(slot) = {.gid = range.gid(), .epoch = range.epoch()};
        targets_[slot] = TargetOf(range.gid());
      }
    }
    for (const catalog::Move& move : catalog.moves()) {
      for (const uint32_t slot : move.slots()) {
        if (targets_.at(slot) == 0) targets_[slot] = TargetOf(move.to());
      }
    }
    // A slot keeps the target of its first plan, or two groups could come to own it.
    for (const Rescued& part : catalog.rescue().parts()) {
      for (const uint32_t slot : part.slots()) {
        if (std::ranges::binary_search(catalog.rescue().left(), slot))
          targets_.at(slot) = part.to();
      }
    }
  }

  void Decide(shard::Slot slot) {
    const Candidate* best = nullptr;
    uint64_t newest_epoch = owners_[slot].epoch;
    for (const Candidate& candidate : candidates_) {
      const SlotClaim& claim = candidate.claims[slot];
      if (IsLive(candidate) && claim.kind == ClaimKinds::HELD) {
        if (KDB_MUTANT(copy_beats_live_owner) && owners_[slot].gid != candidate.gid) continue;
        return Keep(slot, candidate.gid, claim.epoch);
      }
      newest_epoch = std::max(newest_epoch, claim.epoch);
      if (claim.kind == ClaimKinds::GONE) continue;
      if (best == nullptr || Rank(claim) > Rank(best->claims[slot])) best = &candidate;
    }
    if (best == nullptr) return parts_[{Rescued::EMPTY, 0, targets_[slot], 0, 0}].push_back(slot);
    const SlotClaim& claim = best->claims[slot];
    const bool newest = claim.epoch == newest_epoch;
    // The live source goes on to tell its live target, which has the same records.
    if (IsLive(*best) && newest && !shard::IsAbandoned(catalog_, claim.peer)) return;
    const int64_t time_ms =
        claim.kind == ClaimKinds::HELD ? best->time_ms : (newest ? TimeOfMoved(*best, claim) : 0);
    parts_[{best->source, best->gid, targets_[slot], time_ms, best->stand_in}].push_back(slot);
  }

  Supply Finish() const {
    Supply supply;
    for (const auto& [holder, slots] : kept_) {
      catalog::RescueStep::Owned& owned = supply.kept.emplace_back();
      owned.set_gid(holder.first);
      owned.set_epoch(holder.second);
      owned.mutable_slots()->Assign(slots.begin(), slots.end());
    }
    for (const auto& [key, slots] : parts_) {
      Rescued& part = supply.parts.emplace_back();
      part.set_source(key.source);
      part.set_from(key.from);
      part.set_to(key.to);
      part.set_time_ms(key.time_ms);
      part.mutable_slots()->Assign(slots.begin(), slots.end());
      if (key.stand_in == 0) continue;
      for (const shard::Slot slot : slots) supply.stand_ins[slot] = key.stand_in;
    }
    return supply;
  }

 private:
  struct PartKey {
    Rescued::Source source;
    uint64_t from;
    uint64_t to;
    int64_t time_ms;
    uint64_t stand_in;

    friend auto operator<=>(const PartKey&, const PartKey&) = default;
  };

  static bool IsLive(const Candidate& candidate) {
    return candidate.source == Rescued::HANDED_OVER;
  }
  static std::pair<uint64_t, int> Rank(const SlotClaim& claim) { return {claim.epoch, claim.kind}; }

  uint64_t TargetOf(uint64_t gid) const {
    const catalog::LostGroup* lost = shard::FindLost(catalog_.rescue(), gid);
    return lost == nullptr ? 0 : lost->to();
  }

  // A live owner in the catalog is the source of a cancelled move, and ends that by itself.
  void Keep(shard::Slot slot, uint64_t gid, uint64_t epoch) {
    if (owners_[slot].gid != gid) kept_[{gid, epoch}].push_back(slot);
  }

  // A lost peer may have served the slot after the time of its own copy, which lacks it.
  int64_t TimeOfMoved(const Candidate& source, const SlotClaim& claim) const {
    const int64_t own_ms = IsLive(source) ? std::numeric_limits<int64_t>::max() : source.time_ms;
    if (!shard::IsAbandoned(catalog_, claim.peer)) return own_ms;
    const catalog::LostGroup* peer = shard::FindLost(catalog_.rescue(), claim.peer);
    return std::min(own_ms, peer == nullptr ? 0 : peer->copy().time_ms());
  }

  const catalog::Catalog& catalog_;
  const std::span<const Candidate> candidates_;
  std::array<shard::SlotOwner, shard::kSlots> owners_{};
  shard::SlotGroups targets_{};
  std::map<std::pair<uint64_t, uint64_t>, std::vector<shard::Slot>> kept_;  // by group and epoch
  std::map<PartKey, std::vector<shard::Slot>> parts_;
};

}  // namespace

uint64_t Supply::StandInFor(const catalog::RescuedSlots& part) const {
  const auto found = stand_ins.find(static_cast<shard::Slot>(part.slots(0)));
  return found == stand_ins.end() ? 0 : found->second;
}

SlotClaims ClaimsOf(const backuppb::GroupMark& mark) {
  SlotClaims claims(shard::kSlots);
  for (const backuppb::SlotClaim& claim : mark.claims()) {
    for (uint32_t slot = claim.first(); slot <= claim.last() && slot < shard::kSlots; ++slot) {
      claims[slot] = {claim.epoch(), claim.kind(), claim.peer()};
    }
  }
  return claims;
}

absl::StatusOr<SlotClaims> ReadClaims(const storage::Reader& state) {
  KDB_ASSIGN_OR_RETURN(const kv::Ownership ownership, kv::LoadOwnership(state));
  SlotClaims claims(shard::kSlots);
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    const kv::SlotRecord& record = ownership.records[slot];
    claims[slot].epoch = record.epoch;
    if (record.held()) claims[slot].kind = ClaimKinds::HELD;
    if (record.state == kv::SlotState::kMoved) {
      claims[slot] = {record.epoch, ClaimKinds::MOVED, record.peer};
    }
  }
  return claims;
}

SlotClaims ClaimsByCatalog(const catalog::Catalog& catalog, uint64_t gid) {
  SlotClaims claims(shard::kSlots);
  // Epoch 0 loses to any other claim, so the copy counts only where nobody else has the slot.
  for (const catalog::Move& move : catalog.moves()) {
    if (move.to() != gid) continue;
    for (const uint32_t slot : move.slots()) claims.at(slot).kind = ClaimKinds::HELD;
  }
  for (const catalog::SlotRange& range : catalog.slots()) {
    if (range.gid() != gid) continue;
    for (uint32_t slot = range.first(); slot <= range.last() && slot < shard::kSlots; ++slot) {
      claims[slot] = {.epoch = range.epoch(), .kind = ClaimKinds::HELD};
    }
  }
  return claims;
}

Supply ChooseSuppliers(const catalog::Catalog& catalog, std::span<const Candidate> candidates) {
  SupplierChoice choice(catalog, candidates);
  const auto disputed = shard::DisputedSlots(catalog);
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (disputed[slot]) choice.Decide(slot);
  }
  return choice.Finish();
}

}  // namespace kdb::backup
