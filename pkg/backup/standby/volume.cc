#include "pkg/backup/standby/volume.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "pkg/backup/envelope.h"
#include "pkg/backup/marks.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::backup {

absl::StatusOr<std::unique_ptr<StandbyVolume>> StandbyVolume::Open(FileSystem& fs,
                                                                   std::string dir) {
  std::unique_ptr<StandbyVolume> volume(new StandbyVolume(fs, std::move(dir)));
  for (const char* folder : {"/checkpoints", "/log"}) {
    KDB_RETURN_IF_ERROR(CreateDirs(fs, volume->dir_ + folder));
  }
  KDB_ASSIGN_OR_RETURN(volume->lock_, fs.Lock(volume->dir_ + "/lock"));
  // A killed run may have renamed files that a power failure would still take back.
  KDB_RETURN_IF_ERROR(fs.SyncDir(volume->dir_ + "/log"));
  KDB_RETURN_IF_ERROR(fs.SyncDir(volume->dir_));
  const absl::StatusOr<std::string> bytes = ReadFile(fs, volume->ProgressPath());
  if (absl::IsNotFound(bytes.status())) return volume;
  KDB_RETURN_IF_ERROR(bytes.status());
  const absl::Status decoded = Unwrap(*bytes, &volume->state_);
  if (!decoded.ok()) return WithContext(volume->ProgressPath(), decoded);
  return volume;
}

absl::Status StandbyVolume::Save(backuppb::StandbyState state) {
  in_doubt_ = true;
  KDB_RETURN_IF_ERROR(WriteFileDurably(fs_, ProgressPath(), Wrap(state)));
  in_doubt_ = false;
  state_ = std::move(state);
  return absl::OkStatus();
}

bool StandbyVolume::NamesCheckpoint(const std::string& name) const {
  return std::ranges::count(state_.copies(), name, &backuppb::StandbyCopy::checkpoint) > 0;
}

// A segment that reaches past the mark stays, so that the next point does not fetch it again.
bool StandbyVolume::NeedsLog(const std::string& name) const {
  const std::vector<std::string> parts = absl::StrSplit(name, '-');
  uint64_t gid = 0;
  uint64_t last = 0;
  if (parts.size() != 4 || !absl::SimpleAtoi(parts[0], &gid) ||
      !absl::SimpleAtoi(parts[2], &last)) {
    return false;
  }
  const auto copy = std::ranges::find(state_.copies(), gid, &backuppb::StandbyCopy::gid);
  if (copy == state_.copies().end()) return false;
  return last > IndexOf(state_.mark(), gid) || std::ranges::count(copy->log(), name) > 0;
}

absl::Status StandbyVolume::DeleteUnused() {
  KDB_ASSIGN_OR_RETURN(const auto checkpoints, fs_.List(dir_ + "/checkpoints"));
  for (const std::string& name : checkpoints) {
    if (!NamesCheckpoint(name)) KDB_RETURN_IF_ERROR(RemoveTree(fs_, CheckpointPath(name)));
  }
  KDB_ASSIGN_OR_RETURN(const auto segments, fs_.List(dir_ + "/log"));
  for (const std::string& name : segments) {
    if (!NeedsLog(name)) KDB_RETURN_IF_ERROR(fs_.Remove(LogPath(name)));
  }
  return absl::OkStatus();
}

absl::Status StandbyVolume::Clear() {
  KDB_RETURN_IF_ERROR(Save({}));
  KDB_RETURN_IF_ERROR(DeleteUnused());
  return ClearTemp();
}

absl::Status StandbyVolume::ClearTemp() {
  KDB_RETURN_IF_ERROR(RemoveTree(fs_, dir_ + "/temp"));
  return CreateDirs(fs_, dir_ + "/temp");
}

// An engine reclaims no space while a checkpoint is where it was made, and a copy always has a
// checkpoint. So this one moves. It keeps the replaced tables only until the next one is made.
absl::StatusOr<std::string> StandbyVolume::NewCheckpoint(uint64_t gid, storage::Engine& engine) {
  std::string name = fmt::format("{}-a", gid);
  if (NamesCheckpoint(name)) name = fmt::format("{}-b", gid);
  const std::string made_at = CheckpointPath(fmt::format("{}-new", gid));
  KDB_RETURN_IF_ERROR(RemoveTree(fs_, CheckpointPath(name)));
  KDB_RETURN_IF_ERROR(RemoveTree(fs_, made_at));
  KDB_RETURN_IF_ERROR(engine.Checkpoint(made_at));
  KDB_RETURN_IF_ERROR(fs_.Rename(made_at, CheckpointPath(name)));
  KDB_RETURN_IF_ERROR(fs_.SyncDir(dir_ + "/checkpoints"));
  return name;
}

std::string StandbyVolume::CheckpointPath(const std::string& name) const {
  return dir_ + "/checkpoints/" + name;
}

absl::StatusOr<std::string> StandbyVolume::FetchLog(Repository& repository, uint64_t gid,
                                                    const LogSpan& span) const {
  std::string name = fmt::format("{}-{}-{}-{}", gid, span.first, span.last, span.timeline);
  KDB_ASSIGN_OR_RETURN(const bool is_here, fs_.Exists(LogPath(name)));
  if (is_here) {
    KDB_RETURN_IF_ERROR(fs_.SyncDir(dir_ + "/log"));  // the last try may have failed at this
    return name;
  }
  const std::string object = Repository::NameOf(gid, span);
  KDB_ASSIGN_OR_RETURN(const std::string bytes, repository.Fetch(object));
  backuppb::Segment segment;
  const absl::Status decoded = repository.Decode(object, bytes, &segment);
  KDB_RETURN_IF_ERROR(absl::IsDataLoss(decoded) ? absl::NotFoundError(decoded.message()) : decoded);
  KDB_RETURN_IF_ERROR(WriteFileDurably(fs_, LogPath(name), bytes));
  return name;
}

absl::StatusOr<backuppb::Segment> StandbyVolume::ReadLog(const std::string& name) const {
  KDB_ASSIGN_OR_RETURN(const std::string bytes, ReadFile(fs_, LogPath(name)));
  backuppb::Segment segment;
  const absl::Status decoded = Unwrap(bytes, &segment);
  if (!decoded.ok()) return WithContext(LogPath(name), decoded);
  return segment;
}

}  // namespace kdb::backup
