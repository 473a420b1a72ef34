// The target's side of a move: executes kdb.import and kdb.own (design 5). FORMAT.md says when each
// op is accepted.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/kv/moves/import_times.h"
#include "pkg/kv/slots.h"
#include "pkg/redis/command.h"
#include "pkg/resp/reply_writer.h"
#include "pkg/wire/import.h"

namespace kdb::kv {

bool IsImport(const redis::Command& command);

// For one op. Not thread-safe.
class Importer {
 public:
  // All outlive it. `env` has a writer, and `slots` are its counts. `log_time_ms` is the state's.
  Importer(exec::Environment& env, Slots& slots, int64_t& log_time_ms)
      : env_(env), slots_(slots), log_time_ms_(log_time_ms) {}

  // Replies with the group's log time and rev, or with an error if it changed nothing. In an
  // attempt that converts times, that time is converted back. A status other than OK is the
  // engine's.
  absl::Status Run(const redis::Command& command, std::string_view argument,
                   resp::ReplyWriter& reply);

 private:
  // The error to reply with; empty: the op is accepted.
  std::string Judge(const wire::Import& import) const;
  // Returns the times of the slot's attempt, if its begin had the source's clock.
  absl::StatusOr<std::optional<ImportTimes>> TimesOf(shard::Slot slot) const;
  void Begin(const wire::Import& import);
  // False: a change is malformed, or outside the op's slots.
  absl::StatusOr<bool> Put(const wire::Import& import);
  absl::Status PutRecord(const wire::Change& change);
  absl::Status PutShared(const wire::Change& change, const exec::SlotSet& named);
  void Seal(const wire::Import& import);
  absl::Status Own(const wire::Import& import);

  exec::Environment& env_;
  Slots& slots_;
  int64_t& log_time_ms_;
  std::optional<ImportTimes> times_;  // of the op's attempt
};

}  // namespace kdb::kv
