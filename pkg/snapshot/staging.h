// A snapshot on its way in: its files are written into the member's directory of incoming files,
// one after the other, and stay there over interruptions and restarts. A newer snapshot keeps the
// files that have not changed.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/datadir/paths.h"
#include "pkg/snapshot/manifest.h"

namespace kdb::snapshot {

// Of one thread. RESOURCE_EXHAUSTED: the disk is full, and what is there stays; other errors are
// the disk's.
class Staging {
 public:
  // Keeps the whole files that `manifest` (Check is OK) shares with the snapshot that was begun, or
  // else with the one that was installed last. No snapshot is being installed.
  static absl::StatusOr<std::unique_ptr<Staging>> Open(FileSystem& fs, const datadir::Paths& paths,
                                                       const Manifest& manifest);

  // The manifest of what is there in part; nullopt: nothing, or nothing of use.
  static absl::StatusOr<std::optional<Manifest>> Begun(FileSystem& fs, const datadir::Paths& paths);

  // Turns to another snapshot, like Open. It also keeps the part of an unchanged file, and
  // remembers which files are verified. After an error, the object must not be used.
  absl::Status Retarget(const Manifest& manifest);

  const Manifest& manifest() const { return manifest_; }
  // The bytes wanted next; nullopt: all are here.
  struct Position {
    int file = 0;  // of the manifest's files
    uint64_t offset = 0;
    friend bool operator==(const Position&, const Position&) = default;
  };
  std::optional<Position> next() const;
  bool IsWhole(int file) const { return whole_[file]; }
  // Appends at next(). INVALID_ARGUMENT: beyond the file's end.
  absl::Status Append(std::string_view bytes);
  // Of all files, written or not.
  uint64_t total_bytes() const { return total_bytes_; }
  uint64_t staged_bytes() const { return staged_bytes_; }

  // Reads a whole file, unless it has no checksum. No other file may be under way. DATA_LOSS: the
  // file was damaged; it is removed, and wanted again.
  absl::Status VerifyFile(int file);
  // Returns a whole file with a checksum that this object has not verified yet.
  std::optional<int> unverified() const;

  // All bytes are here: records durably that this snapshot is to be installed (install.h).
  absl::Status Commit();

 private:
  Staging(FileSystem& fs, datadir::Paths paths, Manifest manifest);

  absl::Status Begin();
  absl::Status KeepOnly(const std::set<std::string>& names);
  absl::Status FindWhole();
  void NoteWhole(int file);
  void SkipWhole();
  absl::Status FinishFile();
  std::string PathOf(int file) const;

  FileSystem& fs_;
  const datadir::Paths paths_;
  Manifest manifest_;
  std::vector<bool> whole_;         // for each of its files
  std::set<std::string> verified_;  // names
  std::set<int> unverified_;        // whole files with a checksum that are not among them
  uint64_t total_bytes_ = 0;
  uint64_t staged_bytes_ = 0;
  uint64_t unsynced_bytes_ = 0;  // of the file under way
  Position next_;
  std::unique_ptr<File> file_;  // next_'s, if any of it is written
};

// Forgets what was fetched and is not to be installed, also if Commit has failed.
absl::Status DropIncoming(FileSystem& fs, const datadir::Paths& paths);
// No snapshot is to be installed. Durable on return; OK if none was.
absl::Status ForgetIntent(FileSystem& fs, const datadir::Paths& paths);

}  // namespace kdb::snapshot
