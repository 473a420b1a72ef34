// Decides where each disputed slot comes from. These are pure functions of the catalog and of the
// slot records that live groups and copies have.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/shard/slot.h"
#include "pkg/storage/engine.h"
#include "proto/backup.pb.h"
#include "proto/catalog.pb.h"

namespace kdb::backup {

struct SlotClaim {
  uint64_t epoch = 0;
  backuppb::SlotClaim::Kind kind = backuppb::SlotClaim::GONE;
  uint64_t peer = 0;

  friend bool operator==(const SlotClaim&, const SlotClaim&) = default;
};
using SlotClaims = std::vector<SlotClaim>;  // one for each slot

SlotClaims ClaimsOf(const backuppb::GroupMark& mark);
absl::StatusOr<SlotClaims> ReadClaims(const storage::Reader& state);
// Guesses that a group's copy has the slots that the catalog gives it.
SlotClaims ClaimsByCatalog(const catalog::Catalog& catalog, uint64_t gid);

// A state that may have slots. HANDED_OVER stands for a live group.
struct Candidate {
  catalog::RescuedSlots::Source source = catalog::RescuedSlots::COPY;
  uint64_t gid = 0;
  int64_t time_ms = 0;  // it has every write acknowledged before; unused for a live group
  SlotClaims claims = {};
  uint64_t stand_in = 0;  // this member has slots that are damaged in the group's chosen copy
};

struct Supply {
  std::vector<catalog::RescueStep::Owned> kept;  // live groups hold them, and meta does not know
  std::vector<catalog::RescuedSlots> parts;      // to be filled; the empty ones come last
  std::map<shard::Slot, uint64_t> stand_ins;     // Candidate::stand_in of the slots that have one

  // Returns 0 if the part has none.
  uint64_t StandInFor(const catalog::RescuedSlots& part) const;
};

// The highest epoch wins, then a held slot over a moved one, and then the earlier candidate. It
// leaves out the slots that a live group will keep or take by itself.
Supply ChooseSuppliers(const catalog::Catalog& catalog, std::span<const Candidate> candidates);

}  // namespace kdb::backup
