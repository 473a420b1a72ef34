#include "pkg/backup/take/checkpoint_upload.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "pkg/base/crc32c.h"
#include "pkg/base/status.h"
#include "pkg/snapshot/manifest.h"

namespace kdb::backup {
namespace {

constexpr uint64_t kPartBytes = 1 << 20;
// A member with a full disk drops an unused checkpoint after 4 s.
constexpr std::chrono::seconds kKeepAliveEvery{1};
// A follower learns of the newest commit with the next heartbeat.
constexpr int kOpenTries = 3;
constexpr std::chrono::milliseconds kOpenPause{150};
constexpr int kReadTries = 4;
constexpr std::chrono::milliseconds kReadPause{500};
constexpr std::chrono::seconds kSlowPart{1};

absl::Status AbortedUnlessFinal(uint64_t gid, const absl::Status& error) {
  if (IsFinal(error)) return error;
  return absl::AbortedError(
      fmt::format("cannot get a checkpoint of group {}: {}", gid, std::string(error.message())));
}

bool IsUnderWay(const std::future<void>& call, std::chrono::milliseconds wait = {}) {
  return call.valid() && call.wait_for(wait) == std::future_status::timeout;
}

}  // namespace

absl::Status CheckpointUpload::Open(uint64_t gid, const std::vector<catalog::Member>& members,
                                    uint64_t min_index) {
  absl::Status error = absl::UnavailableError("the group has no members");
  for (const catalog::Member& member : members) {
    auto call = CallTo<backuppb::OpenCheckpointRequest>(member.address(),
                                                        parts_.repository.cluster_id(), gid);
    call.request.set_min_index(min_index);
    for (int i = 0; i < kOpenTries; ++i) {
      absl::StatusOr<backuppb::OpenCheckpointReply> reply =
          Await([&] { return parts_.servers.OpenCheckpoint(call); });
      KeepAlive();
      if (reply.ok()) {
        total_bytes_ += snapshot::TotalBytes(reply->manifest());
        open_[gid] = {member, *std::move(reply), parts_.clock.Monotonic()};
        return absl::OkStatus();
      }
      error = reply.status();
      if (IsFinal(error)) return error;
      if (!absl::IsUnavailable(error)) break;
      KDB_RETURN_IF_ERROR(parts_.servers.Pause(kOpenPause));
    }
  }
  return AbortedUnlessFinal(gid, error);
}

// Each renewal has a thread, so that a slow member delays neither the upload nor other renewals.
void CheckpointUpload::KeepAlive() {
  const Clock::Duration now = parts_.clock.Monotonic();
  for (auto& [gid, checkpoint] : open_) {
    if (now - checkpoint.renewed < kKeepAliveEvery || IsUnderWay(checkpoint.renewal)) continue;
    checkpoint.renewed = now;
    // A checkpoint that is gone shows when its files are read.
    auto renew = [this, open = &checkpoint] { ReadPart(*open, 0, 0, 0).status().IgnoreError(); };
    if (parts_.servers.width() > 1) {
      checkpoint.renewal = std::async(std::launch::async, renew);
    } else {
      renew();
    }
  }
}

absl::StatusOr<std::string> CheckpointUpload::AwaitPart(Reads& reads, const Checkpoint& checkpoint,
                                                        int file, uint64_t offset, uint64_t bytes) {
  const Clock::Duration began = parts_.clock.Monotonic();
  absl::StatusOr<std::string> part = reads.Next();
  // Under a low snapshot-rate, the last reads of a full window would time out in the server's
  // queue.
  const bool quick = part.ok() && parts_.clock.Monotonic() - began < kSlowPart;
  window_ = quick ? std::min(window_ + 1, parts_.servers.width()) : 1;
  for (int tries = 1;; ++tries) {
    if (part.ok()) return part;
    if (!absl::IsUnavailable(part.status()) || tries == kReadTries) {
      expired_ = absl::IsNotFound(part.status());
      return AbortedUnlessFinal(checkpoint.reply.manifest().gid(), part.status());
    }
    KDB_RETURN_IF_ERROR(parts_.servers.Pause(kReadPause));
    part = Await([&] { return ReadPart(checkpoint, file, offset, bytes); });
  }
}

absl::StatusOr<std::string> CheckpointUpload::ReadPart(const Checkpoint& checkpoint, int file,
                                                       uint64_t offset, uint64_t bytes) const {
  const snapshot::Manifest& manifest = checkpoint.reply.manifest();
  auto call = CallTo<backuppb::ReadCheckpointRequest>(checkpoint.member.address(),
                                                      manifest.cluster_id(), manifest.gid());
  raftpb::SnapshotPart& part = *call.request.mutable_part();
  part.set_id(manifest.id());
  part.set_file(file);
  part.set_offset(offset);
  part.set_bytes(static_cast<uint32_t>(bytes));
  absl::StatusOr<backuppb::ReadCheckpointReply> reply = parts_.servers.ReadCheckpoint(call);
  if (!reply.ok()) return reply.status();
  if (reply->content().size() != bytes)
    return absl::InternalError("a server sent an incomplete part of a file");
  return std::move(*reply->mutable_content());
}

absl::Status CheckpointUpload::Upload(const backuppb::GroupBackup& before,
                                      backuppb::GroupBackup* group) {
  const Checkpoint& checkpoint = open_.at(group->gid());
  const snapshot::Manifest& manifest = checkpoint.reply.manifest();
  group->set_member_uuid(checkpoint.member.uuid());
  *group->mutable_checkpoint() = manifest.meta();
  std::map<std::string_view, const backuppb::CheckpointFile*> known;
  // Two members can have files of the same name and size, with other bytes.
  if (before.member_uuid() == group->member_uuid()) {
    for (const backuppb::CheckpointFile& file : before.files()) known[file.name()] = &file;
  }
  Requests<absl::Status> puts(
      parts_.repository.width(), [this] { KeepAlive(); }, parts_.poll);
  absl::Status copied;
  for (int number = 0; copied.ok() && number < manifest.files_size(); ++number) {
    backuppb::CheckpointFile& file = *group->add_files();
    file.set_name(manifest.files(number).name());
    file.set_bytes(manifest.files(number).bytes());
    const auto checksum = checkpoint.reply.checksums().find(file.name());
    file.set_immutable(checksum != checkpoint.reply.checksums().end());
    if (file.immutable()) file.set_crc32c(checksum->second);
    const auto same = known.find(file.name());
    if (file.immutable() && same != known.end() && same->second->bytes() == file.bytes() &&
        same->second->crc32c() == file.crc32c()) {
      *file.mutable_pieces() = same->second->pieces();
      Advance(file.bytes());
    } else {
      copied = UploadFile(checkpoint, number, &file, puts);
    }
  }
  if (!copied.ok() && !absl::IsAborted(copied)) return copied;
  while (!puts.empty()) KDB_RETURN_IF_ERROR(puts.Next());
  if (!copied.ok()) {
    group->mutable_files()->RemoveLast();
    return copied;
  }
  const auto ended = open_.extract(group->gid());
  while (IsUnderWay(ended.mapped().renewal, parts_.poll)) KeepAlive();
  return absl::OkStatus();
}

absl::Status CheckpointUpload::UploadFile(const Checkpoint& checkpoint, int number,
                                          backuppb::CheckpointFile* file,
                                          Requests<absl::Status>& puts) {
  uint32_t crc = 0;
  std::string piece;
  const uint64_t step = std::min<uint64_t>(kPartBytes, parts_.piece_bytes);
  Reads reads(
      parts_.servers.width(), [this] { KeepAlive(); }, parts_.poll);
  for (uint64_t offset = 0, asked = 0; offset < file->bytes();) {
    for (; asked < std::min(file->bytes(), offset + window_ * step); asked += step) {
      reads.Add(step, [this, &checkpoint, number, asked, left = file->bytes() - asked, step] {
        return ReadPart(checkpoint, number, asked, std::min(step, left));
      });
    }
    const uint64_t bytes = std::min(step, file->bytes() - offset);
    KDB_ASSIGN_OR_RETURN(const std::string part,
                         AwaitPart(reads, checkpoint, number, offset, bytes));
    crc = ExtendCrc32c(crc, part);
    if (piece.empty())
      piece.reserve(std::min<uint64_t>(parts_.piece_bytes, file->bytes() - offset));
    piece += part;
    offset += bytes;
    if (piece.size() >= parts_.piece_bytes || offset == file->bytes()) {
      const size_t size = piece.size();
      puts.Add(size, [this, written = file->add_pieces(), content = std::exchange(piece, {})] {
        KDB_ASSIGN_OR_RETURN(*written, parts_.repository.WritePiece(parts_.backup_id, content));
        return absl::OkStatus();
      });
      while (!puts.HasRoom(parts_.piece_bytes)) KDB_RETURN_IF_ERROR(puts.Next());
    }
    Advance(bytes);
  }
  if (file->immutable() && crc != file->crc32c()) {
    return absl::AbortedError(fmt::format("{} on {} is damaged: replace that member", file->name(),
                                          checkpoint.member.address()));
  }
  file->set_crc32c(crc);
  return absl::OkStatus();
}

void CheckpointUpload::Advance(uint64_t bytes) {
  parts_.progress("copying files", done_bytes_ += bytes, total_bytes_);
  KeepAlive();
}

}  // namespace kdb::backup
