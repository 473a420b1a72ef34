// The catalog's note of the newest backup. It serves only monitoring: the store says which backups
// exist.
#pragma once

#include "absl/status/statusor.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

// Returns whether the catalog has changed. INVALID_ARGUMENT: the id is too long.
absl::StatusOr<bool> ApplyNoteBackup(const metalog::NoteBackup& note, catalog::Catalog* catalog);

}  // namespace kdb::meta
