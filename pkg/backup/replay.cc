#include "pkg/backup/replay.h"

#include <fmt/format.h>

#include <utility>

#include "absl/strings/escaping.h"
#include "pkg/backup/envelope.h"
#include "pkg/backup/log_applier.h"
#include "pkg/base/architecture.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/kv/shard_state.h"
#include "pkg/snapshot/manifest.h"

namespace kdb::backup {
namespace {

// Checks that each name is a plain file name, and that the files fit.
absl::StatusOr<uint64_t> CheckFiles(const backuppb::GroupBackup& group,
                                    const ReplayOptions& options) {
  snapshot::Manifest manifest;
  manifest.set_id("backup");
  *manifest.mutable_meta() = group.checkpoint();
  for (const backuppb::CheckpointFile& file : group.files()) {
    raftpb::SnapshotFile& listed = *manifest.add_files();
    listed.set_name(file.name());
    listed.set_bytes(file.bytes());
  }
  if (const absl::Status valid = snapshot::Check(manifest); !valid.ok()) {
    return absl::DataLossError(
        fmt::format("its manifest is damaged: {}", std::string(valid.message())));
  }
  const uint64_t bytes = snapshot::TotalBytes(manifest);
  KDB_ASSIGN_OR_RETURN(const FileSystem::Space space, options.fs.DiskSpace(options.dir));
  if (bytes <= space.available_bytes) return bytes;
  return absl::ResourceExhaustedError(
      fmt::format("it needs {} MiB in {}, which has {} MiB free; choose another --scratch",
                  (bytes >> 20) + 1, options.dir, space.available_bytes >> 20));
}

absl::Status Download(Repository& repository, const backuppb::GroupBackup& group,
                      const ReplayOptions& options) {
  if (group.files().empty()) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const uint64_t total, CheckFiles(group, options));
  const std::string activity = fmt::format("downloading group {}", group.gid());
  uint64_t done = 0;
  for (const backuppb::CheckpointFile& file : group.files()) {
    KDB_ASSIGN_OR_RETURN(const auto out,
                         options.fs.Open(options.dir + "/" + file.name(), OpenMode::kCreateNew));
    uint64_t offset = 0;
    for (const backuppb::Piece& piece : file.pieces()) {
      KDB_ASSIGN_OR_RETURN(const std::string content, repository.ReadPiece(piece));
      KDB_RETURN_IF_ERROR(out->WriteAt(offset, content));
      offset += content.size();
      options.progress(activity, done += content.size(), total);
    }
    if (offset != file.bytes())
      return absl::DataLossError("its manifest lacks pieces of " + file.name());
    KDB_RETURN_IF_ERROR(out->Close());
  }
  return absl::OkStatus();
}

absl::Status ApplyLog(Repository& repository, const GroupPoint& group, LogApplier& applier,
                      const Progress& progress) {
  const uint64_t gid = group.mark.gid();
  const uint64_t first = applier.index();
  backuppb::Segment segment;
  auto apply = [&]() -> absl::Status {
    KDB_RETURN_IF_ERROR(applier.Apply(std::move(segment), group.mark.index()));
    progress(fmt::format("replaying the log of group {}", gid), applier.index() - first,
             group.mark.index() - first);
    return absl::OkStatus();
  };
  for (const backuppb::Piece& piece : group.backup.log()) {
    KDB_ASSIGN_OR_RETURN(const std::string content, repository.ReadPiece(piece));
    KDB_RETURN_IF_ERROR(Unwrap(content, &segment));
    KDB_RETURN_IF_ERROR(apply());
  }
  for (const LogSpan& span : group.log) {
    KDB_RETURN_IF_ERROR(repository.Read(Repository::NameOf(gid, span), &segment));
    KDB_RETURN_IF_ERROR(apply());
  }
  if (applier.index() == group.mark.index() && applier.keys() == group.mark.keys())
    return absl::OkStatus();
  return absl::DataLossError(fmt::format(
      "its replay ended at entry {} with {} keys, but the servers had {} keys at entry {}",
      applier.index(), applier.keys(), group.mark.keys(), group.mark.index()));
}

}  // namespace

absl::Status CheckReplayable(const Point& point, const ReplayOptions& options) {
  for (const GroupPoint& group : point.groups) {
    if (group.mark.apply_level() <= kv::kApplyLevel) continue;
    return absl::FailedPreconditionError(fmt::format(
        "the backup has apply level {}, and this release knows only {}: use a newer one",
        group.mark.apply_level(), kv::kApplyLevel));
  }
  if (options.any_architecture || point.mark.architecture() == Architecture())
    return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "the servers ran on {}, and this is {}: the last digits of INCRBYFLOAT may differ in the "
      "replay. Pass --any-architecture to accept that",
      absl::CHexEscape(point.mark.architecture()), Architecture()));
}

absl::StatusOr<std::unique_ptr<ReplayedGroup>> ReplayedGroup::Replay(Repository& repository,
                                                                     const Point& point,
                                                                     const GroupPoint& group,
                                                                     const ReplayOptions& options) {
  std::unique_ptr<ReplayedGroup> replayed(new ReplayedGroup(options));
  auto replay = [&]() -> absl::Status {
    KDB_RETURN_IF_ERROR(RemoveTree(options.fs, options.dir));
    KDB_RETURN_IF_ERROR(CreateDirs(options.fs, options.dir));
    KDB_RETURN_IF_ERROR(Download(repository, group.backup, options));
    KDB_ASSIGN_OR_RETURN(replayed->engine_, options.open_engine(options.dir));
    KDB_ASSIGN_OR_RETURN(const auto applier,
                         LogApplier::Open(point.catalog, group.mark.gid(), *replayed->engine_,
                                          options.compare_hashes));
    KDB_RETURN_IF_ERROR(ApplyLog(repository, group, *applier, options.progress));
    replayed->hashes_compared_ = applier->hashes_compared();
    return absl::OkStatus();
  };
  if (const absl::Status status = replay(); !status.ok()) {
    return WithContext(fmt::format("group {} of backup {}", group.mark.gid(), point.backup_id),
                       status);
  }
  return replayed;
}

// The next replay deletes what is left, or reports why it cannot.
ReplayedGroup::~ReplayedGroup() {
  engine_.reset();
  RemoveTree(options_.fs, options_.dir).IgnoreError();
}

}  // namespace kdb::backup
