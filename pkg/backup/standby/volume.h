// The replayer's directory: its progress file, and the checkpoints and log that the file names.
// README.md has the layout and the crash states.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "pkg/backup/repository.h"
#include "pkg/env/file_system.h"
#include "pkg/storage/engine.h"
#include "proto/standby.pb.h"

namespace kdb::backup {

// Not thread-safe, except for its const calls.
class StandbyVolume {
 public:
  // Creates and locks the directory. `fs` outlives the volume. DATA_LOSS: the progress file is
  // damaged. FAILED_PRECONDITION: another process uses the directory.
  static absl::StatusOr<std::unique_ptr<StandbyVolume>> Open(FileSystem& fs, std::string dir);

  const std::string& dir() const { return dir_; }
  // Has no mark before the first Save.
  const backuppb::StandbyState& state() const { return state_; }
  // Durable on return. After an error, the directory has either state, so nothing may be sent to
  // the standby until a Save has succeeded.
  absl::Status Save(backuppb::StandbyState state);
  // True from a failed Save until the next one that succeeds.
  bool in_doubt() const { return in_doubt_; }
  // Deletes the checkpoints and the log that the state no longer needs.
  absl::Status DeleteUnused();
  // Deletes everything but the lock.
  absl::Status Clear();

  // Makes a durable checkpoint, and returns its name. The state does not have that name.
  absl::StatusOr<std::string> NewCheckpoint(uint64_t gid, storage::Engine& engine);
  std::string CheckpointPath(const std::string& name) const;
  // These two are for files that a restart does not need.
  std::string TempPath(const std::string& name) const { return dir_ + "/temp/" + name; }
  absl::Status ClearTemp();

  // Stores a segment durably, unless it is here already, and returns its name. Thread-safe for
  // different segments. NOT_FOUND: the store's object is gone or damaged.
  absl::StatusOr<std::string> FetchLog(Repository& repository, uint64_t gid,
                                       const LogSpan& span) const;
  absl::StatusOr<backuppb::Segment> ReadLog(const std::string& name) const;

 private:
  StandbyVolume(FileSystem& fs, std::string dir) : fs_(fs), dir_(std::move(dir)) {}

  std::string ProgressPath() const { return dir_ + "/progress"; }
  std::string LogPath(const std::string& name) const { return dir_ + "/log/" + name; }
  bool NamesCheckpoint(const std::string& name) const;
  bool NeedsLog(const std::string& name) const;

  FileSystem& fs_;
  const std::string dir_;
  std::unique_ptr<FileLock> lock_;
  backuppb::StandbyState state_;
  bool in_doubt_ = false;
};

}  // namespace kdb::backup
