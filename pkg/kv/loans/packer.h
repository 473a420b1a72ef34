// Collects the records that a lender sends to the home.
#pragma once

#include <string>
#include <string_view>

#include "absl/container/flat_hash_set.h"
#include "absl/status/statusor.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/keyspace/page.h"
#include "pkg/storage/engine.h"
#include "pkg/wire/import.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// Each record that the home lacks costs another run. So a head comes with what most commands read
// next: the partition's own records, and a small tree as a whole or both edges of a larger one.
// Not thread-safe.
class Packer {
 public:
  // `reader` outlives it.
  explicit Packer(const storage::Reader& reader) : reader_(reader) {}

  // The want is valid. An error is the engine's, or damage.
  absl::Status Add(const wire::Want& want);
  size_t bytes() const { return records_.bytes(); }
  // Returns wire::Parcel::records.
  std::string Finish() { return records_.Finish(); }

 private:
  enum class Edge : uint8_t { kFirst, kLast };

  // Returns whether the record exists. A record is packed only once.
  absl::StatusOr<bool> AddRecord(const std::string& key, std::string* value);
  absl::Status AddHead(const std::string& key);
  absl::Status AddPartition(exec::Partition partition);
  absl::Status AddTree(exec::Partition partition, const exec::TreeRoot& root);
  absl::Status AddEdge(exec::Partition partition, const exec::TreeRoot& root, Edge edge);
  absl::Status AddPage(exec::Partition partition, uint64_t generation, uint64_t number,
                       std::string* page);

  const storage::Reader& reader_;
  wire::ChangesBuilder records_;
  absl::flat_hash_set<std::string> packed_;
};

}  // namespace kdb::kv
