// How a command in a run asks for more than single records of other groups.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/shard/prefix.h"

namespace kdb::exec {

// Selects the keys that match a pattern.
struct NameFilter {
  std::string_view prefix = {};  // all matching keys begin with it
  std::string_view pattern = "*";
};

// A function that returns false has noted misses. Nothing of the run is kept then, and the command
// may make up its reply. An error ends the run. Not thread-safe.
class Lenders {
 public:
  virtual ~Lenders() = default;

  // Whether the slot is another group's.
  virtual bool IsBorrowed(shard::Slot slot) const = 0;
  // Whether the counts of these slots are known.
  virtual absl::StatusOr<bool> NeedCounts(shard::SlotSpan slots) = 0;
  // The same, and whether iterators show all keys there that pass the filter. An iterator of a
  // run must stay within the heads or the scan index of one partition.
  virtual absl::StatusOr<bool> NeedNames(shard::SlotSpan slots, uint8_t database,
                                         const NameFilter& names) = 0;
  // For a scan that has missed the names in `partition`: also asks for some of the next slots.
  virtual void ScanAhead(Partition partition, const NameFilter& names) = 0;
  // While this is on, a head may come without its value and its rev.
  virtual void AllowStubs(bool allowed) = 0;
};

// Returns null outside a run.
inline Lenders* LendersOf(const Environment& env) {
  return env.borrowing == nullptr ? nullptr : env.borrowing->lenders;
}

// While it lives, the command looks keys up only to list, delete or replace them.
class WithoutValues {
 public:
  explicit WithoutValues(const Environment& env) : lenders_(LendersOf(env)) {
    if (lenders_ != nullptr) lenders_->AllowStubs(true);
  }
  ~WithoutValues() {
    if (lenders_ != nullptr) lenders_->AllowStubs(false);
  }
  WithoutValues(const WithoutValues&) = delete;
  WithoutValues& operator=(const WithoutValues&) = delete;

 private:
  Lenders* const lenders_;
};

}  // namespace kdb::exec
