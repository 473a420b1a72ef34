// Says how much a key counts towards the limit of its database (FORMAT.md, "Limits").
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/keyspace/page.h"
#include "pkg/storage/engine.h"

namespace kdb::exec {

// Sizes are live bytes before compression. A large collection is estimated from its counts and
// some of its pages. The same records always give the same size, which belongs to the apply level.
// Errors are the engine's, or damage. Not thread-safe.
class KeySizer {
 public:
  // `reader` outlives the object. `database` is not 0.
  KeySizer(const storage::Reader& reader, uint8_t database)
      : reader_(reader), partition_(shard::SlotOfDatabase(database), database) {}

  // Returns 0 for a missing key. An expired key counts until it is deleted.
  absl::StatusOr<uint64_t> SizeOf(std::string_view key);
  // The same for a key whose head has been read.
  absl::StatusOr<uint64_t> SizeOf(std::string_view key, std::string_view head_bytes);

  Partition partition() const { return partition_; }
  // The bytes of all heads and pages so far, and some more for each record.
  uint64_t cost() const { return cost_; }

 private:
  // These estimate the pages below `page`, and the pages of `subtrees`.
  absl::StatusOr<uint64_t> SizeBelow(std::string_view page, size_t probes);
  absl::StatusOr<uint64_t> SizeOfAll(const std::vector<Subtree>& subtrees, size_t probes);

  const storage::Reader& reader_;
  const Partition partition_;
  uint64_t cost_ = 0;
  uint64_t generation_ = 0;  // these two are for the present key
  uint64_t last_cost_ = 0;   // beyond it, one probe stands for all of its siblings
};

}  // namespace kdb::exec
