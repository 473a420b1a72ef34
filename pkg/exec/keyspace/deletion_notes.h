// From kParityLevel on, a group notes which keys of database 0 it deletes. A slot's newest deletion
// alone would abort each WATCH of an absent key when the slot loses any key.
//
// Keys share 4,096 notes by their checksum, and one more note covers all keys. For each deletion in
// a slot that the group holds, the key's note or the common one is at least its rev. The notes stay
// with the group, so slots and parcels keep their format.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/shard/key_set.h"
#include "pkg/storage/engine.h"
#include "pkg/storage/overlay.h"

namespace kdb::exec {

// The group reaches kParityLevel, and has deleted keys up to `rev`.
void BeginDeletionNotes(storage::Overlay& writer, uint64_t rev);
// The key was deleted as of `rev`. A note never falls.
absl::Status NoteDeletedKey(storage::Overlay& writer, shard::KeyId key, uint64_t rev);
// The same without a read. `rev` is the group's newest.
void NoteKeyDeletedNow(storage::Overlay& writer, shard::KeyId key, uint64_t rev);
// Any key may have been deleted up to `rev`.
absl::Status NoteUnnamedDeletions(storage::Overlay& writer, uint64_t rev);

// Returns a rev after which the key was not deleted. The group is at kParityLevel, and holds the
// key's slot, whose newest deletion is `of_slot`.
absl::StatusOr<uint64_t> NotedDeletion(const storage::Reader& reader, shard::KeyId key,
                                       uint64_t of_slot);

}  // namespace kdb::exec
