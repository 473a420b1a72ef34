// Redis's maxmemory and maxmemory-policy, as limits of a standalone's databases. Each database gets
// the whole size, because a cache may use any of them.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "pkg/ctl/standalone/arguments.h"
#include "proto/limits.pb.h"

namespace kdb::ctl {

struct MemoryLimit {
  uint64_t bytes = 0;  // 0: nothing is evicted
  bool only_expiring = false;

  friend bool operator==(const MemoryLimit&, const MemoryLimit&) = default;
};

// The directory's record that tells the limits of maxmemory from those that a user has chosen.
struct MemoryLimitRecord {
  MemoryLimit limit;
  // Databases may still have these, because a start did not finish its changes.
  std::vector<MemoryLimit> earlier = {};
  std::set<uint32_t> unlimited = {};  // databases whose last --database-limit was none

  // Whether maxmemory has given the database its limit.
  bool Explains(const limitspb::Database& database) const;
  // Whether every database that follows maxmemory has `wanted`.
  bool IsSettledAt(const MemoryLimit& wanted) const { return limit == wanted && earlier.empty(); }

  friend bool operator==(const MemoryLimitRecord&, const MemoryLimitRecord&) = default;
};

MemoryLimit MemoryLimitOf(const StandaloneOptions& options);

// Notes which databases the options leave without a limit, and which they give one.
MemoryLimitRecord WithUnlimitedDatabases(MemoryLimitRecord record,
                                         const StandaloneOptions& options);

// Returns the record to store before the first change to `wanted`. It stays right wherever the
// changes stop. `stored` has the databases with a limit.
MemoryLimitRecord RecordBeforeChanges(MemoryLimitRecord record, const MemoryLimit& wanted,
                                      const std::vector<limitspb::Database>& stored);

// Returns the changes that give the options' limit to each database without a limit of its own.
// `last` is the record that the previous start has left.
std::vector<limitspb::Change> ChangesForMemoryLimit(const StandaloneOptions& options,
                                                    const MemoryLimitRecord& last,
                                                    const std::vector<limitspb::Database>& stored);

}  // namespace kdb::ctl
