#include "pkg/exec/limits/admission.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "pkg/base/size_text.h"
#include "pkg/base/status.h"
#include "pkg/exec/budget.h"
#include "pkg/exec/call.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/redis/databases.h"
#include "pkg/redis/runs_script.h"

namespace kdb::exec {
namespace {

// Returns 0, which has no limit, if the command grows none. A script's commands come one by one.
uint8_t GrownDatabase(const Call& call) {
  const redis::Command& command = call.command;
  if (command.reach == redis::Reach::kMove) return redis::ParseDatabase(call.args[2]).value_or(0);
  if (command.reach == redis::Reach::kCopy) {
    return redis::ParseCopy(call.args, call.env.database).value_or(redis::CopyOptions()).database;
  }
  const bool grows = (command.flags & redis::kDenyOom) != 0 && !redis::IsEval(command) &&
                     !command.is(redis::kAboutScripts) && !command.is(redis::kProxiesOnly);
  return grows ? call.env.database : 0;
}

absl::StatusOr<DatabaseLimit> LimitInForce(const Environment& env, uint8_t database) {
  if (!env.limited[database]) return DatabaseLimit();
  KDB_ASSIGN_OR_RETURN(const DatabaseRecord record, DatabaseRecordOf(env.reader, database));
  return record.limit;
}

std::string FullDatabaseText(const Environment& env, uint8_t database, const DatabaseLimit& limit) {
  std::string_view cause;
  if (limit.evicts) {
    cause = env.hold.Holds(env.now_ms) ? ", and evicts nothing while expiry is held"
                                       : ", and eviction has not caught up yet";
  }
  return fmt::format(
      "OOM database {} is full (limit {}){}; nothing was written. Delete keys, or raise the limit "
      "with kdbctl database set or spec.databases",
      database, SizeText(limit.max_bytes), cause);
}

std::string_view PolicyText(const DatabaseLimit& limit) {
  if (limit.max_bytes == 0) return "has no limit";
  return limit.evicts ? "evicts when full" : "refuses writes when full";
}

}  // namespace

absl::Status AdmitGrowth(Call& call) {
  const uint8_t database = GrownDatabase(call);
  KDB_ASSIGN_OR_RETURN(const DatabaseLimit limit, LimitInForce(call.env, database));
  if (limit.max_bytes == 0) return absl::OkStatus();
  if (!limit.full && limit.unmeasured_bytes < limit.allowance()) {
    call.env.usage.grown.set(database);
    return absl::OkStatus();
  }
  call.stop.cause = limit.full ? Stop::Cause::kFull : Stop::Cause::kFrozen;
  return ClientError(FullDatabaseText(call.env, database, limit));
}

// An op that was taken back has no bytes.
absl::Status ChargeGrowth(Environment& env) {
  const redis::DatabaseSet grown = std::exchange(env.usage.grown, {});
  const size_t bytes = OpBytes(env);
  for (uint8_t database = 1; bytes > 0 && database < redis::kDatabases; ++database) {
    if (!grown[database]) continue;
    KDB_ASSIGN_OR_RETURN(DatabaseRecord record, DatabaseRecordOf(env.reader, database));
    record.limit.unmeasured_bytes += bytes;
    WriteDatabase(env, database, record);
  }
  return absl::OkStatus();
}

absl::Status CheckSamePolicy(const Environment& env, uint8_t first, uint8_t second) {
  KDB_ASSIGN_OR_RETURN(const DatabaseLimit a, LimitInForce(env, first));
  KDB_ASSIGN_OR_RETURN(const DatabaseLimit b, LimitInForce(env, second));
  if (PolicyText(a) == PolicyText(b)) return absl::OkStatus();
  return ClientError(
      fmt::format("ERR SWAPDB needs two databases with the same policy, but database {} {} and "
                  "database {} {}; see kdbctl database list",
                  first, PolicyText(a), second, PolicyText(b)));
}

}  // namespace kdb::exec
