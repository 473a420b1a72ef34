// Describes a state for a backup: how far it has come, and which slots and loans it has there.
#pragma once

#include "absl/status/statusor.h"
#include "pkg/storage/engine.h"
#include "proto/backup.pb.h"

namespace kdb::server {

// `state` does not change meanwhile. Errors are the engine's.
absl::StatusOr<backuppb::GroupMark> ReadGroupMark(uint64_t gid, const storage::Reader& state);

}  // namespace kdb::server
