#include "pkg/kv/loans/claims.h"

#include <algorithm>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/kv/loans/ledger_records.h"

namespace kdb::kv {

std::string Claims::RecordKey(const Target& target) {
  std::string key = LedgerKey(LedgerRecord::kClaim);
  AppendBig(key, target.slot);
  if (target.key) AppendBig(key, static_cast<uint32_t>(*target.key));
  return key;
}

absl::StatusOr<Claims> Claims::Load(const storage::Reader& reader) {
  Claims loaded;
  auto add = [&loaded](ByteReader& key, std::string_view bytes) -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const LedgerValue value, DecodeLedgerValue(bytes));
    const std::vector<uint64_t>& numbers = value.numbers;
    Target target{.slot = key.Big<shard::Slot>()};
    if (value.version == LedgerVersion::kKeys) {
      target.key = shard::FirstKeyIdOf(target.slot) | key.Big<uint32_t>();
    }
    if (numbers.size() != 3 || target.slot >= shard::kSlots) return BadLedgerRecord(bytes);
    loaded.claims_[target] = {{numbers[0], static_cast<int64_t>(numbers[1])},
                              static_cast<int64_t>(numbers[2])};
    return absl::OkStatus();
  };
  KDB_RETURN_IF_ERROR(ForEachLedgerRecord(reader, LedgerRecord::kClaim, add));
  return loaded;
}

bool Claims::MustYield(const wire::Claimant& claimant, const exec::SlotSet& slots,
                       int64_t now_ms) const {
  return std::ranges::any_of(claims_, [&](const auto& claim) {
    return slots[claim.first.slot] && claim.second.Stops(claimant, now_ms);
  });
}

bool Claims::MustYieldKey(const wire::Claimant& claimant, shard::KeyId key, int64_t now_ms) const {
  auto stops = [&](const Target& target) {
    const auto claim = claims_.find(target);
    return claim != claims_.end() && claim->second.Stops(claimant, now_ms);
  };
  const shard::Slot slot = shard::SlotOfKeyId(key);
  return stops({slot}) || stops({slot, key});
}

void Claims::Add(const wire::Claimant& claimant, const exec::SlotSet& slots,
                 const shard::KeySet& keys, int64_t now_ms, storage::Overlay& writer) {
  if (claimant.id == 0 || KDB_MUTANT(no_claims)) return;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (slots[slot]) Add(claimant, {slot}, now_ms, writer);
  }
  for (const shard::KeyId key : keys.ids()) {
    Add(claimant, {shard::SlotOfKeyId(key), key}, now_ms, writer);
  }
}

void Claims::Add(const wire::Claimant& claimant, const Target& target, int64_t now_ms,
                 storage::Overlay& writer) {
  Claim& claim = claims_[target];
  if (claim.Stops(claimant, now_ms)) return;
  // A session claims for all of its ops, so its oldest counts.
  const bool renews = claim.claimant.id == claimant.id && claim.until_ms > now_ms;
  if (!renews || claimant.deadline_ms < claim.claimant.deadline_ms) claim.claimant = claimant;
  claim.until_ms = now_ms + kClaimMs;
  const LedgerValue value{target.key ? LedgerVersion::kKeys : LedgerVersion::kSlots,
                          {claimant.id, static_cast<uint64_t>(claim.claimant.deadline_ms),
                           static_cast<uint64_t>(claim.until_ms)}};
  writer.Put(RecordKey(target), EncodeLedgerValue(value));
}

void Claims::Release(uint64_t claimant, const exec::SlotSet& slots, const shard::KeySet& keys,
                     int64_t now_ms, storage::Overlay& writer) {
  auto is_served = [&](const Target& target) -> bool {
    return target.key ? keys.contains(*target.key) : slots[target.slot];
  };
  ReleaseIf(claimant, is_served, now_ms, writer);
}

void Claims::ReleaseAll(uint64_t claimant, int64_t now_ms, storage::Overlay& writer) {
  auto is_served = [](const Target&) { return true; };
  ReleaseIf(claimant, is_served, now_ms, writer);
}

void Claims::ReleaseIf(uint64_t claimant, absl::FunctionRef<bool(const Target&)> is_served,
                       int64_t now_ms, storage::Overlay& writer) {
  for (auto it = claims_.begin(); it != claims_.end();) {
    const auto& [target, claim] = *it;
    if (claim.until_ms > now_ms && (claim.claimant.id != claimant || !is_served(target))) {
      ++it;
      continue;
    }
    writer.Delete(RecordKey(target));
    it = claims_.erase(it);
  }
}

}  // namespace kdb::kv
