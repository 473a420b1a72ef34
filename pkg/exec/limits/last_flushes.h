// Remembers when the group last flushed each partition, so that a put-back cannot revive a flushed
// element. A partition's own records cannot tell: a flush leaves no trace in an empty one.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/redis/databases.h"

namespace kdb::exec {

// Notes a flush of the owned slots of `databases`, at the current rev. It does nothing below
// kWaiterLevel.
absl::Status NoteFlush(Environment& env, redis::DatabaseSet databases);
// Returns the rev of this group's last flush of the partition, or 0.
absl::StatusOr<uint64_t> LastFlush(const Environment& env, Partition partition);

}  // namespace kdb::exec
