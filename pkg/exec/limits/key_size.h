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

struct KeySize {
  uint64_t bytes = 0;
  bool sampled = false;  // `bytes` is an estimate, because some pages were not read
  // These two are of a collection with pages.
  uint64_t generation = 0;
  uint64_t elements = 0;
};

// Sizes are live bytes before compression. A large collection is estimated from its counts and
// some of its pages. The same records always give the same size, which belongs to the apply level.
// Errors are the engine's, or damage. Not thread-safe.
class KeySizer {
 public:
  // `reader` outlives the object.
  KeySizer(const storage::Reader& reader, uint8_t database)
      : reader_(reader), database_(database) {}

  // Returns 0 for a missing key. An expired key counts until it is deleted.
  absl::StatusOr<KeySize> SizeOf(std::string_view key);
  // The same for a key whose head has been read.
  absl::StatusOr<KeySize> SizeOf(std::string_view key, std::string_view head_bytes);

  uint8_t database() const { return database_; }
  // The bytes of all heads and pages so far, and some more for each record.
  uint64_t cost() const { return cost_; }

 private:
  // These estimate the pages below one page, and the pages of some similar subtrees.
  absl::StatusOr<uint64_t> SizeOfChildren(const std::vector<Subtree>& children, size_t probes);
  absl::StatusOr<uint64_t> SizeOfAll(const std::vector<Subtree>& subtrees, size_t probes);

  const storage::Reader& reader_;
  const uint8_t database_;
  uint64_t cost_ = 0;

  // These are for the present key.
  Partition partition_{0};
  KeySize size_;
  uint64_t last_cost_ = 0;  // beyond it, one probe stands for all of its siblings
};

// Reads all pages of one key, in steps. All calls get the same snapshot. Not thread-safe.
class ExactSizer {
 public:
  static absl::StatusOr<ExactSizer> Begin(const storage::Reader& snapshot, uint8_t database,
                                          std::string_view key);

  // Reads about `budget_bytes`.
  absl::Status Read(const storage::Reader& snapshot, uint64_t budget_bytes);
  bool done() const { return unread_.empty(); }
  const KeySize& size() const { return size_; }

 private:
  explicit ExactSizer(Partition partition) : partition_(partition) {}

  Partition partition_;
  KeySize size_;
  std::vector<Subtree> unread_;
};

}  // namespace kdb::exec
