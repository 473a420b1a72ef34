// Appends keyspace notifications to the stream that their database's rule names (FORMAT.md, "Event
// streams"). Keyspace collects them in Environment::events, because it is in the middle of a
// change.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

struct Call;

// Below kWideWriteLevel, throws an Interruption if the last values of the command's expired keys
// pass op-memory. Their events hold these values, and no limit may interrupt the command once it
// has written. So this comes before the command. An error is the engine's, or MissedRecord.
absl::Status ExpectExpiredValues(Call& call);

// Empties `env.events` into the streams, and returns the steps that this took. No collection may be
// open. No limit interrupts it: a single command has no savepoint, so its change would stay without
// its entry. An error is the engine's, or MissedRecord.
absl::StatusOr<int64_t> AppendEvents(Environment& env);

}  // namespace kdb::exec
