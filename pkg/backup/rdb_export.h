// Writes the keys of replayed shard groups as one RDB file.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "pkg/shard/slot.h"
#include "pkg/storage/engine.h"

namespace kdb::backup {

// Memory does not grow with the number of keys or the size of a collection. After an error the
// file is useless. Not thread-safe.
class RdbExport {
 public:
  // Takes the file's next bytes.
  using Sink = absl::AnyInvocable<absl::Status(std::string_view)>;
  struct Options {
    int64_t now_ms = 0;      // keys and fields that have expired by then are left out
    std::string match = {};  // a pattern as in KEYS; empty: all keys
  };

  RdbExport(Sink sink, Options options);
  ~RdbExport();

  // Call it once per group, with the slots that the group supplies. DATA_LOSS if a slot does not
  // have as many keys as its record says.
  absl::Status AddSlots(const storage::Reader& state, std::span<const shard::Slot> slots);
  // Writes the function libraries and the checksum.
  absl::Status Finish();

  // How many keys have been written.
  uint64_t keys() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kdb::backup
