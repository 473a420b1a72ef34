// Keeps the place of those that wait for a locked key or slot. FORMAT.md has the records.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/shard/key_set.h"
#include "pkg/storage/overlay.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// Not thread-safe. It writes each change to the overlay at once, so no savepoint may be set.
class Claims {
 public:
  // A claim ends this long after its last renewal. Proxies retry within 20 ms.
  static constexpr int64_t kClaimMs = 100;

  static absl::StatusOr<Claims> Load(const storage::Reader& reader);

  bool any() const { return !claims_.empty(); }
  // Whether another claimant with an earlier deadline waits for one of the slots, or a key in them.
  bool MustYield(const wire::Claimant& claimant, const exec::SlotSet& slots, int64_t now_ms) const;
  // The same for one key, or its slot.
  bool MustYieldKey(const wire::Claimant& claimant, shard::KeyId key, int64_t now_ms) const;

  // Claims or renews each of the slots and keys, except those that an older claimant has.
  void Add(const wire::Claimant& claimant, const exec::SlotSet& slots, const shard::KeySet& keys,
           int64_t now_ms, storage::Overlay& writer);
  // Ends the claimant's claims on these slots and keys, and all claims that have lapsed.
  void Release(uint64_t claimant, const exec::SlotSet& slots, const shard::KeySet& keys,
               int64_t now_ms, storage::Overlay& writer);
  void ReleaseAll(uint64_t claimant, int64_t now_ms, storage::Overlay& writer);

 private:
  struct Target {
    shard::Slot slot = 0;
    std::optional<shard::KeyId> key = std::nullopt;  // nullopt: the whole slot

    friend auto operator<=>(const Target&, const Target&) = default;
  };
  struct Claim {
    wire::Claimant claimant;
    int64_t until_ms = 0;

    bool Stops(const wire::Claimant& other, int64_t now_ms) const {
      return until_ms > now_ms && claimant.id != other.id &&
             claimant.deadline_ms < other.deadline_ms;
    }
  };

  static std::string RecordKey(const Target& target);
  void Add(const wire::Claimant& claimant, const Target& target, int64_t now_ms,
           storage::Overlay& writer);
  void ReleaseIf(uint64_t claimant, absl::FunctionRef<bool(const Target&)> is_served,
                 int64_t now_ms, storage::Overlay& writer);

  std::map<Target, Claim> claims_;
};

}  // namespace kdb::kv
