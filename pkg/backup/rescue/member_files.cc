#include "pkg/backup/rescue/member_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "pkg/base/crc32c.h"
#include "pkg/base/status.h"
#include "pkg/datadir/identity.h"
#include "pkg/snapshot/directory_files.h"

namespace kdb::backup {
namespace {

constexpr uint64_t kMemberPartBytes = 1 << 20;
constexpr int kMemberCallTries = 5;
constexpr std::chrono::milliseconds kMemberCallPause{500};

// Keeps servers off the directory, and creates no file. Returns null on a read-only file system.
absl::StatusOr<std::unique_ptr<FileLock>> LockStopped(FileSystem& fs, const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(const bool has_lock, fs.Exists(dir + "/LOCK"));
  if (!has_lock) return nullptr;
  absl::StatusOr<std::unique_ptr<FileLock>> lock = fs.Lock(dir + "/LOCK");
  if (absl::IsPermissionDenied(lock.status())) return nullptr;
  if (!absl::IsFailedPrecondition(lock.status())) return lock;
  return absl::FailedPreconditionError(fmt::format(
      "another process uses {}: if that is a server, name its address instead, or stop it", dir));
}

}  // namespace

// Outlasts a connection that is reset. A member that meets damage goes into quarantine, and its
// server then gives the directory.
template <typename Reply, typename Request>
absl::StatusOr<Reply> MemberFiles::Insist(
    absl::StatusOr<Reply> (Servers::*method)(const Servers::Call<Request>&),
    const Request& request) {
  Servers::Call<Request> call = CallTo<Request>(copy_.address, cluster_id_, copy_.gid);
  call.request.MergeFrom(request);
  for (int tries = 1;; ++tries) {
    absl::StatusOr<Reply> reply = (parts_.servers.*method)(call);
    if (absl::IsDataLoss(reply.status())) return absl::UnavailableError(reply.status().message());
    if (!absl::IsUnavailable(reply.status()) || tries == kMemberCallTries) return reply;
    KDB_RETURN_IF_ERROR(parts_.servers.Pause(kMemberCallPause));
  }
}

absl::StatusOr<backuppb::OpenCheckpointReply> MemberFiles::Open() {
  if (copy_.kind == MemberCopy::Kind::kStopped) {
    backuppb::OpenCheckpointReply reply;
    KDB_ASSIGN_OR_RETURN(*reply.mutable_manifest(),
                         snapshot::ListDirectory(parts_.replay.fs, copy_.address));
    return reply;
  }
  backuppb::OpenCheckpointRequest request;
  request.set_min_index(copy_.min_index);
  request.set_directory(copy_.kind == MemberCopy::Kind::kQuarantined);
  return Insist(&Servers::OpenCheckpoint, request);
}

absl::StatusOr<MemberFiles::Downloaded> MemberFiles::Download(const std::string& dir) {
  const bool running = copy_.kind == MemberCopy::Kind::kRunning;
  std::unique_ptr<FileLock> lock;
  if (copy_.kind == MemberCopy::Kind::kStopped) {
    KDB_ASSIGN_OR_RETURN(lock, LockStopped(parts_.replay.fs, copy_.address));
  }
  absl::StatusOr<backuppb::OpenCheckpointReply> opened = Open();
  // A member that has applied nothing has no checkpoint, and its log begins at entry 1.
  if (running && absl::IsInvalidArgument(opened.status())) return Downloaded{{}, /*whole=*/true};
  // On a full disk, only a fenced member can make a checkpoint.
  if (running ? absl::IsResourceExhausted(opened.status()) : absl::IsUnavailable(opened.status())) {
    return Downloaded{opened.status()};
  }
  KDB_ASSIGN_OR_RETURN(files_, std::move(opened));
  if (running) KDB_RETURN_IF_ERROR(snapshot::Check(files_.manifest()));
  total_bytes_ = snapshot::TotalBytes(files_.manifest());
  ReplayOptions scratch = parts_.replay;
  scratch.dir = dir;
  KDB_RETURN_IF_ERROR(CheckScratchRoom(total_bytes_, scratch));
  Downloaded downloaded{{}, running, files_.manifest().meta().index()};
  for (int number = 0; number < files_.manifest().files_size(); ++number) {
    const std::string& name = files_.manifest().files(number).name();
    std::string path = "state/" + name;
    if (!running) {
      KDB_ASSIGN_OR_RETURN(path, snapshot::PathOfListed(name));
    }
    KDB_ASSIGN_OR_RETURN(const bool whole, DownloadFile(number, fmt::format("{}/{}", dir, path)));
    downloaded.whole &= whole;
  }
  return downloaded;
}

absl::StatusOr<std::string> MemberFiles::ReadPart(const raftpb::SnapshotPart& part) {
  if (copy_.kind == MemberCopy::Kind::kStopped) {
    return snapshot::ReadListed(parts_.replay.fs, copy_.address, files_.manifest(), part);
  }
  backuppb::ReadCheckpointRequest request;
  *request.mutable_part() = part;
  absl::StatusOr<backuppb::ReadCheckpointReply> reply = Insist(&Servers::ReadCheckpoint, request);
  // The member has restarted, or has dropped the checkpoint. A new one will do.
  if (absl::IsNotFound(reply.status())) return absl::UnavailableError(reply.status().message());
  KDB_RETURN_IF_ERROR(reply.status());
  return std::move(*reply->mutable_content());
}

absl::StatusOr<bool> MemberFiles::DownloadFile(int number, const std::string& path) {
  const raftpb::SnapshotFile& file = files_.manifest().files(number);
  KDB_ASSIGN_OR_RETURN(const auto out, parts_.replay.fs.Open(path, OpenMode::kCreateNew));
  const std::string activity = fmt::format("copying group {}", copy_.gid);
  raftpb::SnapshotPart part;
  part.set_id(files_.manifest().id());
  part.set_file(number);
  uint32_t crc = 0;
  for (; part.offset() < file.bytes(); part.set_offset(part.offset() + part.bytes())) {
    part.set_bytes(static_cast<uint32_t>(std::min(kMemberPartBytes, file.bytes() - part.offset())));
    KDB_ASSIGN_OR_RETURN(const std::string content, ReadPart(part));
    if (content.size() != part.bytes())
      return absl::InternalError("the member sent an incomplete part of a file");
    crc = ExtendCrc32c(crc, content);
    KDB_RETURN_IF_ERROR(out->WriteAt(part.offset(), content));
    parts_.replay.progress(activity, done_bytes_ += part.bytes(), total_bytes_);
  }
  KDB_RETURN_IF_ERROR(out->Close());
  const auto checksum = files_.checksums().find(file.name());
  return checksum == files_.checksums().end() || checksum->second == crc;
}

absl::StatusOr<backuppb::Segment> MemberFiles::ReadLog(uint64_t first, uint64_t last) {
  backuppb::ReadLogRequest request;
  request.set_whole(copy_.last_index != 0);
  request.set_first(first);
  request.set_last(last);
  KDB_ASSIGN_OR_RETURN(backuppb::ReadLogReply reply, Insist(&Servers::ReadLog, request));
  backuppb::Segment segment;
  segment.mutable_entries()->Swap(reply.mutable_entries());
  return segment;
}

absl::StatusOr<rescuepb::ServerState> InspectDirectory(FileSystem& fs, const std::string& dir) {
  // LoadIdentity would give an empty directory an identity.
  for (const char* file : {"/identity", "/birth"}) {
    KDB_ASSIGN_OR_RETURN(const bool exists, fs.Exists(dir + file));
    if (!exists) return absl::FailedPreconditionError(dir + " is not a member's data directory");
  }
  KDB_RETURN_IF_ERROR(LockStopped(fs, dir).status());
  Random unused(0);
  KDB_ASSIGN_OR_RETURN(const datadir::Identity identity,
                       datadir::LoadIdentity(fs, dir, datadir::ServerKind::kKv, unused));
  rescuepb::ServerState state;
  state.set_uuid(identity.uuid);
  if (const std::optional<catalog::Member> self = identity.self()) {
    state.set_cluster_id(identity.birth->cluster_id());
    state.set_gid(identity.birth->gid());
    state.set_member_id(self->id());
  }
  return state;
}

}  // namespace kdb::backup
