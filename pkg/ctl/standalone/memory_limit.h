// Redis's maxmemory and maxmemory-policy, as limits of a standalone's databases. Each database gets
// the whole size, because a cache may use any of them.
#pragma once

#include <cstdint>
#include <vector>

#include "pkg/ctl/standalone/arguments.h"
#include "proto/limits.pb.h"

namespace kdb::ctl {

struct MemoryLimit {
  uint64_t bytes = 0;  // 0: nothing is evicted
  bool only_expiring = false;

  friend bool operator==(const MemoryLimit&, const MemoryLimit&) = default;
};

MemoryLimit MemoryLimitOf(const StandaloneOptions& options);

// Returns the changes that give the options' limit to each database without a limit of its own.
// `stored` has the databases with a limit, and `last` is what the previous start gave them.
std::vector<limitspb::Change> ChangesForMemoryLimit(const StandaloneOptions& options,
                                                    const MemoryLimit& last,
                                                    const std::vector<limitspb::Database>& stored);
bool HasMemoryLimit(const limitspb::Database& database, const MemoryLimit& limit);

}  // namespace kdb::ctl
