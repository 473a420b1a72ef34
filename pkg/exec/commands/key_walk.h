// The parts that KEYS, SCAN, DBSIZE and RANDOMKEY share, so that they also work in a run.
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/exec/call.h"
#include "pkg/exec/lenders.h"

namespace kdb::exec {

// Whether the command can see the counts of these slots, and with a filter also the keys that pass
// it. That is always so outside a run. After false, the command's reply is not used.
absl::StatusOr<bool> CanWalk(Call& call, shard::SlotSpan slots, std::optional<NameFilter> names);

// Hands out iterators over the heads or the scan index, for one partition after the other.
class KeyWalk {
 public:
  KeyWalk(const Environment& env, RecordKind kind) : env_(env), kind_(kind) {}

  // The result is valid until the next call. It may go on beyond the partition.
  storage::Iterator& In(Partition partition);

 private:
  const Environment& env_;
  const RecordKind kind_;
  std::unique_ptr<storage::Iterator> it_;
};

}  // namespace kdb::exec
