#include "pkg/ctl/standalone/limits.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "pkg/base/size_text.h"
#include "pkg/base/status.h"
#include "pkg/ctl/limits/limit_text.h"
#include "pkg/ctl/standalone/memory_limit.h"

namespace kdb::ctl {
namespace {

// Returns nullopt if the limit stays as it was, and the start may go on.
absl::StatusOr<std::optional<limitspb::Database>> ApplyChange(Formation& formation,
                                                              LimitSource source,
                                                              const limitspb::Change& change,
                                                              const obs::Logger& logger) {
  const absl::StatusOr<limitspb::SetReply> reply = formation.SetLimit(change);
  if (absl::IsCancelled(reply.status())) return reply.status();
  if (!reply.ok()) {
    KDB_RETURN_IF_ERROR(CheckNoUnwantedCache(source, change, reply.status(), formation.Limits()));
    logger->warn("the limit of database {} stays as it was until the next start ({})",
                 change.number(), std::string(reply.status().message()));
    return std::nullopt;
  }
  if (reply->outcome() == limitspb::SetReply::DONE) return reply->database();
  return absl::FailedPreconditionError(fmt::format(
      "--database-limit: {}. If you want that, start once with the word yes after its values",
      reply->reason()));
}

std::string_view PolicyWordOf(const MemoryLimit& limit) {
  return limit.only_expiring ? "evict-volatile" : "evict-any";
}

absl::Status ApplyMemoryLimit(Formation& formation, const StandaloneOptions& options,
                              StandaloneDir& dir, const obs::Logger& logger) {
  const MemoryLimit wanted = MemoryLimitOf(options);
  const std::optional<MemoryLimitRecord> last = dir.state().memory_limit;
  if (wanted.bytes == 0 && (!last || last->IsSettledAt(wanted))) return absl::OkStatus();
  if (!last) {
    logger->warn(
        "maxmemory evicts nothing, because this directory is from before release 0.9.0. To make a "
        "database a cache, pass --database-limit \"0 {} {} yes\" with its number",
        wanted.bytes, PolicyWordOf(wanted));
    return absl::OkStatus();
  }
  const auto stored = formation.AwaitLimits();
  if (!stored.ok() && (!last->IsSettledAt(wanted) || absl::IsCancelled(stored.status()))) {
    return WithContext("cannot apply maxmemory", stored.status());
  }
  if (!stored.ok()) {
    logger->warn("the limits of maxmemory stay as they were: {}", stored.status().ToString());
    return absl::OkStatus();
  }
  MemoryLimitRecord record = RecordBeforeChanges(*last, wanted, *stored);
  KDB_RETURN_IF_ERROR(dir.RecordMemoryLimit(record));
  bool complete = true;
  for (const limitspb::Change& change : ChangesForMemoryLimit(options, *last, *stored)) {
    KDB_ASSIGN_OR_RETURN(const auto changed,
                         ApplyChange(formation, LimitSource::kMaxMemory, change, logger));
    complete &= changed.has_value();
  }
  if (!complete) return absl::OkStatus();
  if (wanted.bytes != 0) {
    logger->info("maxmemory: each database without a limit of its own has the limit {} and {}",
                 SizeText(wanted.bytes), PolicyWordOf(wanted));
  }
  record.earlier.clear();
  return dir.RecordMemoryLimit(record);
}

}  // namespace

absl::Status ApplyLimits(Formation& formation, const StandaloneOptions& options, StandaloneDir& dir,
                         const obs::Logger& logger) {
  if (const std::optional<MemoryLimitRecord>& last = dir.state().memory_limit) {
    KDB_RETURN_IF_ERROR(dir.RecordMemoryLimit(WithUnlimitedDatabases(*last, options)));
  }
  for (const auto& [_, change] : options.limits) {
    KDB_ASSIGN_OR_RETURN(const auto changed,
                         ApplyChange(formation, LimitSource::kDatabaseLimit, change, logger));
    if (changed) logger->info("{}", DescribeLimit(*changed));
  }
  return ApplyMemoryLimit(formation, options, dir, logger);
}

void LogStoredLimits(Formation& formation, const StandaloneOptions& options,
                     const StandaloneDir& dir, const obs::Logger& logger) {
  const auto limited = formation.Limits();
  if (!limited.ok()) {
    return logger->info("cannot list the limits of databases: {}", limited.status().ToString());
  }
  const MemoryLimitRecord memory = dir.state().memory_limit.value_or(MemoryLimitRecord());
  for (const limitspb::Database& database : *limited) {
    if (options.limits.contains(database.number()) || memory.Explains(database)) continue;
    logger->info("{}; that is stored, and --database-limit {} none removes it",
                 DescribeLimit(database), database.number());
  }
  if (memory.limit.bytes == 0) return;
  for (const uint32_t number : memory.unlimited) {
    const bool has_limit = std::ranges::count(*limited, number, &limitspb::Database::number) != 0;
    if (has_limit || options.limits.contains(number)) continue;
    logger->info(
        "database {0}: no limit; that is stored, and --database-limit \"{0} {1} {2} yes\" returns "
        "it "
        "to maxmemory",
        number, memory.limit.bytes, PolicyWordOf(memory.limit));
  }
}

absl::Status CheckImportFits(Formation& formation, const StandaloneOptions& options) {
  for (const limitspb::Change& change : ChangesForMemoryLimit(options, {}, {})) {
    KDB_ASSIGN_OR_RETURN(const limitspb::Database database, formation.Describe(change.number()));
    if (database.used_bytes() <= change.max_bytes()) continue;
    return absl::FailedPreconditionError(fmt::format(
        "database {} has about {}, so maxmemory ({}) would evict a part of it. Raise maxmemory, or "
        "start once with maxmemory-policy noeviction",
        change.number(), SizeText(database.used_bytes()), SizeText(change.max_bytes())));
  }
  return absl::OkStatus();
}

}  // namespace kdb::ctl
