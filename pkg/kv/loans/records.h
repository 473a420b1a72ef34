// Checks and accounts for the records that pass between lenders and homes.
#pragma once

#include <optional>
#include <string_view>

#include "pkg/base/apply_levels.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/keyspace/expiry_bounds.h"
#include "pkg/kv/slots.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/wire/import.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// Returns the level that last changed the format of a slot's records, as of an apply level with
// loans. Groups with the same one can share a round. Documents do not count, because a round
// checks each record for them (PutsDocument).
constexpr uint32_t RecordLevel(uint32_t apply_level) {
  constexpr uint32_t kNewestWithSameRecords = 16;
  return apply_level >= kHoldLevel && apply_level <= kNewestWithSameRecords ? kLoanLevel
                                                                            : apply_level;
}
static_assert(RecordLevel(shard::kFinalized.groups) == kLoanLevel,
              "raise kNewestWithSameRecords, or groups cannot share rounds during a finalization");

// Whether the key belongs to a slot's data, and has the length of its kind.
bool IsRecordKey(std::string_view key);
// Whether it is the put or the deletion of such a key, and a put's value can be decoded.
bool IsSound(const wire::Change& change);
// Whether it is the put of a head without a value.
bool IsSoundStub(const wire::Change& stub);
// Whether it is the put of a document's head, which groups below kDocumentLevel must not get.
bool PutsDocument(const wire::Change& change);
// Whether the want's key lies in the slot and the database that it names.
bool IsValid(const wire::Want& want);
// Returns the first apply level that knows the want's kind.
uint32_t LevelOfWant(const wire::Want& want);

// These take a key for which IsRecordKey is true.

// Whether the record is a page or a chunk.
bool IsPartOfValue(std::string_view key);
// Returns the user's key of a head or an index record.
std::optional<std::string_view> UserKeyOfRecord(std::string_view key);
// Whether a lender can merge the change into a slot that has changed since the lend.
bool FitsKeyLock(const wire::Change& change);

inline exec::Partition PartitionOfRecord(std::string_view key) {
  return {exec::SlotOfRecord(key), exec::DatabaseOfRecord(key)};
}

// Tells the expiry step about a record that was put without a command.
void LowerBounds(std::string_view key, exec::ExpiryBounds& bounds);

wire::SlotTotals TotalsOf(const Slots& slots, shard::Slot slot);
void SetTotals(const wire::SlotTotals& totals, Slots& slots);

}  // namespace kdb::kv
