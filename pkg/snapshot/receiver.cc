#include "pkg/snapshot/receiver.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::snapshot {

absl::StatusOr<Receiver::Requests> Receiver::Open(uint64_t min_index) {
  min_index_ = min_index;
  waiting_ = 0;
  verification_ = nullptr;
  verified_ = false;
  if (staging_ == nullptr) KDB_RETURN_IF_ERROR(Resume());
  opened_ = staging_ == nullptr || staging_->next().has_value() ||
            staging_->manifest().meta().index() < min_index;
  if (!opened_) return Requests();
  Requests requests(1);
  raftpb::SnapshotOpen& open = *requests[0].mutable_open();
  open.set_min_index(min_index);
  if (staging_ != nullptr) open.set_resume_id(staging_->manifest().id());
  open.set_damaged_id(damaged_id_);
  return requests;
}

absl::Status Receiver::Resume() {
  KDB_ASSIGN_OR_RETURN(auto begun, Staging::Begun(fs_, options_.paths));
  if (!begun) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(staging_, Staging::Open(fs_, options_.paths, *begun));
  return absl::OkStatus();
}

absl::StatusOr<Receiver::Requests> Receiver::OnReply(const raftpb::SnapshotReply& reply) {
  if (reply.has_manifest() && opened_) return Begin(reply.manifest());
  if (reply.has_data() && waiting_ > 0 && staging_ != nullptr) return Take(reply.data());
  return absl::InvalidArgumentError("the sender of a snapshot sent a reply that was not requested");
}

absl::StatusOr<Receiver::Requests> Receiver::Begin(const Manifest& manifest) {
  opened_ = false;
  const bool told = !std::exchange(damaged_id_, "").empty();
  KDB_RETURN_IF_ERROR(Check(manifest));
  if (manifest.cluster_id() != options_.cluster_id || manifest.gid() != options_.gid) {
    return absl::InvalidArgumentError(
        fmt::format("a snapshot of group {} of cluster {} was offered to a member of group {} of "
                    "cluster {}",
                    manifest.gid(), manifest.cluster_id(), options_.gid, options_.cluster_id));
  }
  if (manifest.meta().index() < min_index_) {
    return absl::InvalidArgumentError(
        fmt::format("the snapshot has index {}, but at least {} is needed", manifest.meta().index(),
                    min_index_));
  }
  const bool goes_on = staging_ != nullptr &&
                       staging_->manifest().SerializeAsString() == manifest.SerializeAsString();
  found_whole_ = told || (goes_on && found_whole_);
  if (!goes_on) KDB_RETURN_IF_ERROR(Stage(manifest));
  KDB_RETURN_IF_ERROR(CheckRoom());
  asked_ = staging_->next().value_or(Staging::Position{.file = manifest.files_size(), .offset = 0});
  return Ask();
}

absl::Status Receiver::Stage(const Manifest& manifest) {
  // Kept files must not occupy the room that the member needs to vote.
  KDB_ASSIGN_OR_RETURN(const FileSystem::Space space, fs_.DiskSpace(options_.paths.dir));
  if (space.available_bytes < options_.reserve_bytes) KDB_RETURN_IF_ERROR(Drop());
  if (staging_ == nullptr) {
    KDB_ASSIGN_OR_RETURN(staging_, Staging::Open(fs_, options_.paths, manifest));
    return absl::OkStatus();
  }
  absl::Status turned = staging_->Retarget(manifest);
  if (!turned.ok()) staging_ = nullptr;
  return turned;
}

absl::Status Receiver::CheckRoom() const {
  KDB_ASSIGN_OR_RETURN(FileSystem::Space space, fs_.DiskSpace(options_.paths.dir));
  const uint64_t missing = progress().total_bytes - progress().staged_bytes;
  if (space.available_bytes >= options_.reserve_bytes &&
      space.available_bytes - options_.reserve_bytes >= missing) {
    return absl::OkStatus();
  }
  return absl::ResourceExhaustedError(fmt::format(
      "{}: the snapshot needs {} MiB more, but only {} MiB are free, of which {} MiB are reserved",
      options_.paths.dir, missing >> 20, space.available_bytes >> 20,
      options_.reserve_bytes >> 20));
}

absl::StatusOr<Receiver::Requests> Receiver::Take(const raftpb::SnapshotData& data) {
  const Staging::Position next = *staging_->next();
  const raftpb::SnapshotPart& part = data.part();
  const uint32_t bytes = PartBytes(next);
  if (part.id() != staging_->manifest().id() || part.file() != static_cast<uint32_t>(next.file) ||
      part.offset() != next.offset || data.content().size() != bytes) {
    return absl::InvalidArgumentError(fmt::format(
        "the sender of a snapshot sent file {} from byte {} with {} bytes; the request was for "
        "file {} from byte {} with {} bytes",
        part.file(), part.offset(), data.content().size(), next.file, next.offset, bytes));
  }
  --waiting_;
  if (absl::Status s = staging_->Append(data.content()); !s.ok()) {
    staging_ = nullptr;  // the file under way is not to be trusted
    return s;
  }
  if (staging_->IsWhole(next.file)) {
    const absl::Status verified = VerifyFile(next.file);
    // Only a file that has just arrived casts doubt on the sender's copy.
    KDB_RETURN_IF_ERROR(absl::IsDataLoss(verified) && staging_ != nullptr ? Blame(verified)
                                                                          : verified);
    if (staging_->next()) KDB_RETURN_IF_ERROR(CheckRoom());
  }
  return Ask();
}

// Of the part that is asked for there; 0 at the file's end.
uint32_t Receiver::PartBytes(const Staging::Position& at) const {
  const uint64_t left = staging_->manifest().files(at.file).bytes() - at.offset;
  return static_cast<uint32_t>(std::min<uint64_t>(left, options_.part_bytes));
}

Receiver::Requests Receiver::Ask() {
  const Manifest& manifest = staging_->manifest();
  Requests requests;
  while (waiting_ < options_.window && asked_.file < manifest.files_size()) {
    const uint32_t bytes = PartBytes(asked_);
    if (bytes == 0 || staging_->IsWhole(asked_.file)) {
      asked_ = {.file = asked_.file + 1, .offset = 0};
      continue;
    }
    raftpb::SnapshotPart& part = *requests.emplace_back().mutable_part();
    part.set_id(manifest.id());
    part.set_file(asked_.file);
    part.set_offset(asked_.offset);
    part.set_bytes(bytes);
    asked_.offset += bytes;
    ++waiting_;
  }
  return requests;
}

absl::Status Receiver::VerifyOrCommit() {
  if (verified_) {
    KDB_RETURN_IF_ERROR(staging_->Commit());
    done_ = true;
    return absl::OkStatus();
  }
  if (const std::optional<int> file = staging_->unverified()) return VerifyFile(*file);
  if (verification_ == nullptr) {
    verification_ = options_.verify(options_.paths.incoming(), staging_->manifest());
  }
  const absl::StatusOr<bool> last = verification_();
  if (last.ok() && !*last) return absl::OkStatus();
  verification_ = nullptr;
  verified_ = last.ok();
  return last.ok() ? absl::OkStatus() : Refuse(last.status());
}

// A damaged file is fetched again, and the others stay.
absl::Status Receiver::VerifyFile(int file) {
  absl::Status verified = staging_->VerifyFile(file);
  if (verified.ok() || absl::IsDataLoss(verified)) return verified;
  return Refuse(verified);
}

absl::Status Receiver::Refuse(const absl::Status& wrong) {
  if (absl::IsUnavailable(wrong)) return wrong;
  absl::Status why = absl::IsDataLoss(wrong) ? Blame(wrong) : wrong;
  KDB_RETURN_IF_ERROR(Drop());
  return why;
}

absl::Status Receiver::Blame(const absl::Status& damage) {
  damaged_id_ = staging_->manifest().id();
  if (!found_whole_) return damage;
  return absl::DataLossError(
      fmt::format("{}. The sender's copy is intact, so this member's own disk or memory is faulty: "
                  "repair this machine, or on another one {}",
                  std::string(damage.message()), kReplaceMember));
}

absl::Status Receiver::Drop() {
  verification_ = nullptr;
  staging_ = nullptr;
  return DropIncoming(fs_, options_.paths);
}

Receiver::Progress Receiver::progress() const {
  if (staging_ == nullptr) return {};
  return {.staged_bytes = staging_->staged_bytes(), .total_bytes = staging_->total_bytes()};
}

uint64_t Receiver::index() const {
  return opened_ || staging_ == nullptr ? 0 : staging_->manifest().meta().index();
}

}  // namespace kdb::snapshot
