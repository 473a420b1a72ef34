// Checks the records of one slot against each other before they are copied to another group. A copy
// would otherwise turn one replica's missing record into loss.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "pkg/shard/slot.h"

namespace kdb::exec {

struct Garbage;  // garbage.h

// Not thread-safe.
class SlotAudit {
 public:
  // Takes every record of the slot once. Records of unknown kinds and types are not judged.
  void Add(std::string_view key, std::string_view value);
  // Takes back a record that was added.
  void Remove(std::string_view key, std::string_view value);
  // Adds all records of `other`.
  void Merge(const SlotAudit& other) { AddTimes(other, 1); }
  // `keys` and `expires` are the slot's counts at the same moment. The error is damage.
  absl::Status Check(shard::Slot slot, uint64_t keys, uint64_t expires) const;

  uint64_t heads() const { return heads_; }

 private:
  void AddTimes(const SlotAudit& other, int64_t times);
  void AddHead(std::string_view key, std::string_view value);
  void AddPage(std::string_view key, std::string_view value);
  void AddGarbage(std::string_view key, const Garbage& garbage);
  // Notes the page's children, and returns the number of elements below it.
  uint64_t AddChildren(uint8_t database, uint64_t generation, std::string_view page);

  // All are sums that may wrap around, so the order of the calls does not matter.
  uint64_t heads_ = 0;
  uint64_t scan_records_ = 0;
  uint64_t expiry_records_ = 0;
  // Sums of hashes over the index of field expiries, and over the records that the heads call for.
  uint64_t field_records_ = 0;
  uint64_t field_owners_ = 0;
  uint64_t chunk_bytes_ = 0;
  uint64_t bytes_apart_ = 0;  // as the heads have it
  // Sums of hashes over all pages, and over all entries that name one. They are equal if each page
  // has exactly one owner, which knows its height and its count.
  uint64_t pages_ = 0;
  uint64_t page_owners_ = 0;
  uint64_t other_heads_ = 0;  // in the slot's second database
  uint64_t other_keys_ = 0;   // the same, as its record has it
  uint64_t damaged_heads_ = 0;
  uint64_t unknown_types_ = 0;
};

}  // namespace kdb::exec
