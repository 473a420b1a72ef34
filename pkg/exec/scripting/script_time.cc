#include "pkg/exec/scripting/script_time.h"

#include <algorithm>
#include <ctime>

#include "pkg/base/apply_levels.h"
#include "pkg/base/coding.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::exec {
namespace {

// Returns 0 for a time that does not count.
int64_t CredibleTime(int64_t time_us, int64_t wall_now_ms) {
  return time_us / 1000 - kMaxScriptTimeLeadMs <= wall_now_ms ? time_us : 0;
}

void StoreScriptTime(int64_t time_us, storage::Overlay& writer) {
  std::string record;
  AppendLittle(record, time_us);
  writer.Put(ScriptTimeKey(), record);
}

}  // namespace

std::string ScriptTimeKey() { return "\xFF\xFF\x14"; }

std::optional<int64_t> DecodeScriptTime(std::string_view record) {
  if (record.size() != sizeof(int64_t)) return std::nullopt;
  const auto time_us = LoadLittle<int64_t>(record.data());
  return time_us > 0 ? std::optional(time_us) : std::nullopt;
}

absl::StatusOr<int64_t> ReadScriptTime(const storage::Reader& reader) {
  std::string record;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(ScriptTimeKey(), &record));
  if (!found) return 0;
  const std::optional<int64_t> time_us = DecodeScriptTime(record);
  if (!time_us) return absl::DataLossError("the record with the time of scripts is damaged");
  return *time_us;
}

absl::StatusOr<int64_t> NextScriptTime(Environment& env) {
  if (KDB_MUTANT(script_reads_machine_clock)) return static_cast<int64_t>(std::clock());
  constexpr int64_t kLatestMs = INT64_MAX / 2000;  // leaves room for the microseconds of all runs
  const int64_t wall_ms = std::min(env.calendar.WallOf(env.now_ms), kLatestMs);
  if (env.level < kRisingTimeLevel || KDB_MUTANT(script_time_repeats)) return wall_ms * 1000;
  KDB_ASSIGN_OR_RETURN(const int64_t last_us, ReadScriptTime(env.reader));
  const int64_t time_us = std::max(wall_ms * 1000, CredibleTime(last_us, wall_ms) + 1);
  if (env.writer != nullptr) StoreScriptTime(time_us, *env.writer);
  return time_us;
}

absl::Status AdoptScriptTime(int64_t time_us, int64_t wall_now_ms, storage::Overlay& writer) {
  if (CredibleTime(time_us, wall_now_ms) <= 0) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const int64_t last_us, ReadScriptTime(writer));
  if (time_us > CredibleTime(last_us, wall_now_ms)) StoreScriptTime(time_us, writer);
  return absl::OkStatus();
}

}  // namespace kdb::exec
