// Puts a batch in order without a copy of its bytes, for a write that is too large for a generation
// of the write buffer (write_buffer.h).
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "pkg/storage/buffer_batch.h"
#include "pkg/storage/deleted_ranges.h"
#include "pkg/storage/memtable.h"

namespace kdb::storage {

// Has a batch's deleted ranges, and the last change of each key. A change's moment is its position
// in the batch. The batch outlives it, and does not change.
class NetChanges {
 public:
  explicit NetChanges(const BufferBatch& batch);

  const DeletedRanges& ranges() const { return ranges_; }
  // Works as Memtable::AddTo, but lends the bytes.
  void LendTo(WriteBatch& batch, Memtable::Wanted wanted) const;

 private:
  struct KeyChange {
    std::string_view key;
    std::string_view value;
    uint32_t moment;
    bool deleted;
  };

  DeletedRanges ranges_;
  std::vector<KeyChange> changes_;  // in the order of keys
};

}  // namespace kdb::storage
