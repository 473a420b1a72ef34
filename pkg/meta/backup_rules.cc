#include "pkg/meta/backup_rules.h"

#include <fmt/format.h>

#include <cstddef>

namespace kdb::meta {
namespace {

constexpr size_t kMaxBackupIdBytes = 64;

}  // namespace

// The later note wins whatever its time, so a wrong clock does not outlast the next backup.
absl::StatusOr<bool> ApplyNoteBackup(const metalog::NoteBackup& note, catalog::Catalog* catalog) {
  if (note.id().size() > kMaxBackupIdBytes) {
    return absl::InvalidArgumentError(
        fmt::format("a backup's id has at most {} bytes", kMaxBackupIdBytes));
  }
  catalog::Backups& backups = *catalog->mutable_backups();
  if (note.id().empty()) {
    if (backups.failed()) return false;
    backups.set_failed(true);
    return true;
  }
  if (note.id() == backups.newest()) return false;
  backups.set_count(backups.count() + 1);
  backups.set_newest(note.id());
  backups.set_ended_ms(note.ended_ms());
  backups.set_took_ms(note.took_ms());
  backups.set_failed(false);
  return true;
}

}  // namespace kdb::meta
