#include "pkg/exec/keyspace/deletion_notes.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::exec {
namespace {

constexpr std::string_view kCommonNoteKey = "\xFF\xFF\x17";
constexpr uint64_t kDeletionNotes = 4096;

std::string DeletionNoteKey(shard::KeyId id) {
  std::string key(kCommonNoteKey);
  AppendBig(key, static_cast<uint16_t>(id % kDeletionNotes));
  return key;
}

absl::StatusOr<uint64_t> ReadDeletionNote(const storage::Reader& reader, std::string_view key) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(key, &bytes));
  if (!found) return 0;
  ByteReader in(bytes);
  const uint64_t rev = in.Varint();
  if (!in.done()) return DamageError("a note of deleted keys is damaged");
  return rev;
}

void WriteDeletionNote(storage::Overlay& writer, std::string_view key, uint64_t rev) {
  std::string bytes;
  AppendVarint(bytes, rev);
  writer.Put(key, bytes);
}

absl::Status RaiseDeletionNote(storage::Overlay& writer, std::string_view key, uint64_t rev) {
  if (rev == 0) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const uint64_t noted, ReadDeletionNote(writer, key));
  if (rev > noted) WriteDeletionNote(writer, key, rev);
  return absl::OkStatus();
}

}  // namespace

void BeginDeletionNotes(storage::Overlay& writer, uint64_t rev) {
  if (rev != 0) WriteDeletionNote(writer, kCommonNoteKey, rev);
}

absl::Status NoteDeletedKey(storage::Overlay& writer, shard::KeyId key, uint64_t rev) {
  return RaiseDeletionNote(writer, DeletionNoteKey(key), rev);
}

void NoteKeyDeletedNow(storage::Overlay& writer, shard::KeyId key, uint64_t rev) {
  WriteDeletionNote(writer, DeletionNoteKey(key), rev);
}

absl::Status NoteUnnamedDeletions(storage::Overlay& writer, uint64_t rev) {
  return RaiseDeletionNote(writer, kCommonNoteKey, rev);
}

absl::StatusOr<uint64_t> NotedDeletion(const storage::Reader& reader, shard::KeyId key,
                                       uint64_t of_slot) {
  if (of_slot == 0) return 0;
  KDB_ASSIGN_OR_RETURN(const uint64_t common, ReadDeletionNote(reader, kCommonNoteKey));
  if (common >= of_slot) return of_slot;
  KDB_ASSIGN_OR_RETURN(const uint64_t own, ReadDeletionNote(reader, DeletionNoteKey(key)));
  return std::min(of_slot, std::max(common, own));
}

}  // namespace kdb::exec
