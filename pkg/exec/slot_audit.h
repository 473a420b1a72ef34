// Checks the records of one slot against each other before they are copied to another group. An
// engine that skips an unreadable table in silence would otherwise turn damage into loss.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "pkg/shard/slot.h"

namespace kdb::exec {

// Not thread-safe.
class SlotAudit {
 public:
  // Takes every record of the slot once. Records of unknown kinds and types are not judged.
  void Add(std::string_view key, std::string_view value);
  // `keys` and `expires` are the slot's counts at the same moment. The error is damage.
  absl::Status Check(shard::Slot slot, uint64_t keys, uint64_t expires) const;

  uint64_t heads() const { return heads_; }

 private:
  void AddHead(std::string_view value);

  uint64_t heads_ = 0;
  uint64_t scan_records_ = 0;
  uint64_t expiry_records_ = 0;
  uint64_t chunk_bytes_ = 0;
  uint64_t bytes_apart_ = 0;  // as the heads have it
  uint64_t damaged_heads_ = 0;
  bool unknown_types_ = false;
};

}  // namespace kdb::exec
