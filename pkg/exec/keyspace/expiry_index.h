// Reads the records that are due from an expiry index, of keys or of hashes' fields.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/keyspace/expiry_bounds.h"
#include "pkg/exec/slot_access.h"
#include "pkg/storage/engine.h"

namespace kdb::exec {

struct DueRecord {
  int64_t ms = 0;
  std::string key;
};

struct DueRecords {
  std::vector<DueRecord> records;  // the same on all replicas
  int64_t next_ms = kNoExpiry;     // no other record is due earlier; replicas may differ
  size_t key_bytes = 0;            // that count for ExpiryIndex::max_key_bytes
};

struct ExpiryIndex {
  // Returns the first `limit` records with times in [from_ms, until_ms]. The cost does not depend
  // on the tombstones of later times.
  absl::StatusOr<DueRecords> Due(int64_t from_ms, int64_t until_ms, size_t limit) const;
  // The same without the records of locked keys, which stay due. The slot is not lent.
  absl::StatusOr<DueRecords> DueAndFree(int64_t from_ms, int64_t until_ms, size_t limit,
                                        const SlotAccess& slots) const;
  // Returns a time before which no record from `from_ms` on is due.
  absl::StatusOr<int64_t> Next(int64_t from_ms) const;

  const storage::Reader& reader;
  Partition partition = 0;
  RecordKind kind = RecordKind::kExpiry;  // or kFieldExpiry
  size_t max_key_bytes = SIZE_MAX;        // a list also ends once its keys have this many bytes
  const SlotAccess* locks = nullptr;      // if set, the bytes of locked keys do not count
};

}  // namespace kdb::exec
