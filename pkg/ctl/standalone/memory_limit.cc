#include "pkg/ctl/standalone/memory_limit.h"

#include <algorithm>
#include <utility>

#include "pkg/shard/database_limit.h"

namespace kdb::ctl {
namespace {

limitspb::Eviction EvictionOf(const MemoryLimit& limit) {
  if (limit.bytes == 0) return limitspb::EXPIRING_FIRST;
  return limit.only_expiring ? limitspb::ONLY_EXPIRING : limitspb::ANY;
}

bool HasMemoryLimit(const limitspb::Database& database, const MemoryLimit& limit) {
  return database.max_bytes() == limit.bytes && database.evicts() == (limit.bytes != 0) &&
         database.eviction() == EvictionOf(limit);
}

}  // namespace

bool MemoryLimitRecord::Explains(const limitspb::Database& database) const {
  const auto matches = [&](const MemoryLimit& each) { return HasMemoryLimit(database, each); };
  return matches(limit) || std::ranges::any_of(earlier, matches);
}

MemoryLimit MemoryLimitOf(const StandaloneOptions& options) {
  if (options.max_memory == 0 || !options.eviction) return {};
  return {std::clamp(options.max_memory, shard::kLeastLimitBytes, shard::kMostLimitBytes),
          options.eviction == limitspb::ONLY_EXPIRING};
}

MemoryLimitRecord WithUnlimitedDatabases(MemoryLimitRecord record,
                                         const StandaloneOptions& options) {
  for (const auto& [number, change] : options.limits) {
    record.unlimited.erase(number);
    if (change.max_bytes() == 0) record.unlimited.insert(number);
  }
  return record;
}

MemoryLimitRecord RecordBeforeChanges(MemoryLimitRecord record, const MemoryLimit& wanted,
                                      const std::vector<limitspb::Database>& stored) {
  record.earlier.push_back(std::exchange(record.limit, wanted));
  std::erase_if(record.earlier, [&](const MemoryLimit& limit) {
    const auto has_it = [&](const auto& database) { return HasMemoryLimit(database, limit); };
    return limit == wanted || std::ranges::none_of(stored, has_it);
  });
  return record;
}

std::vector<limitspb::Change> ChangesForMemoryLimit(const StandaloneOptions& options,
                                                    const MemoryLimitRecord& last,
                                                    const std::vector<limitspb::Database>& stored) {
  const MemoryLimit wanted = MemoryLimitOf(options);
  std::vector<limitspb::Change> changes;
  for (uint32_t number = 0; number <= shard::kLastDatabase; ++number) {
    const auto found = std::ranges::find(stored, number, &limitspb::Database::number);
    const limitspb::Database present = found == stored.end() ? limitspb::Database() : *found;
    const bool has_own =
        options.limits.contains(number) ||
        (present.max_bytes() == 0 ? last.unlimited.contains(number) : !last.Explains(present));
    if (has_own || HasMemoryLimit(present, wanted)) continue;
    limitspb::Change& change = changes.emplace_back();
    change.set_number(number);
    change.set_max_bytes(wanted.bytes);
    change.set_evicts(wanted.bytes != 0);
    change.set_eviction(EvictionOf(wanted));
    change.set_confirmed(true);  // as in Redis, the two settings are the confirmation
  }
  return changes;
}

}  // namespace kdb::ctl
