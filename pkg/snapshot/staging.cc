#include "pkg/snapshot/staging.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"

namespace kdb::snapshot {
namespace {

// So often is a file under way synced: what piles up in memory would reach the disk all at once,
// and the syncs of the member's log would wait behind it.
constexpr uint64_t kSyncEvery = 4 << 20;
constexpr uint64_t kVerifyAtOnce = 256 << 10;

std::string PartOf(const std::string& path) { return path + ".part"; }

std::string ManifestOf(const datadir::Paths& paths) {
  return paths.incoming() + "/" + kManifestName;
}

// Members number their files independently, so only the names of one sender are comparable.
std::set<std::string> UnchangedFiles(const Manifest& before, const Manifest& after) {
  std::set<std::string> names;
  if (before.sender() != after.sender()) return names;
  auto old = before.files().begin();
  for (const raftpb::SnapshotFile& file : after.files()) {
    while (old != before.files().end() && old->name() < file.name()) ++old;
    if (old == before.files().end()) break;
    if (old->name() != file.name() || old->bytes() != file.bytes()) continue;
    const bool same = old->has_crc32c() && file.has_crc32c() && old->crc32c() == file.crc32c();
    if (same || KDB_MUTANT(snapshot_keeps_changed_file)) names.insert(file.name());
  }
  return names;
}

absl::Status CompareWithChecksum(FileSystem& fs, const std::string& path,
                                 const raftpb::SnapshotFile& listed) {
  KDB_ASSIGN_OR_RETURN(const auto file, fs.Open(path, OpenMode::kReadOnly));
  std::string buffer(std::min(kVerifyAtOnce, listed.bytes() + 1), '\0');
  uint32_t crc = 0;
  uint64_t offset = 0;
  for (size_t got = buffer.size(); got == buffer.size(); offset += got) {
    KDB_ASSIGN_OR_RETURN(got, file->ReadAt(offset, buffer.size(), buffer.data()));
    crc = ExtendCrc32c(crc, {buffer.data(), got});
  }
  if (offset == listed.bytes() && crc == listed.crc32c()) return absl::OkStatus();
  return absl::DataLossError(fmt::format("{}: checksum mismatch", path));
}

// The leader may cut its log while this member installs a snapshot. The next snapshot then has most
// files of the state. A file that cannot be linked is fetched.
void LinkInstalledFiles(FileSystem& fs, const datadir::Paths& paths, const Manifest& manifest) {
  const std::optional<Manifest> installed =
      Read(fs, paths.state() + "/" + kManifestName).value_or(std::nullopt);
  if (!installed) return;
  for (const std::string& name : UnchangedFiles(*installed, manifest)) {
    fs.HardLink(paths.state() + "/" + name, paths.incoming() + "/" + name).IgnoreError();
  }
}

}  // namespace

Staging::Staging(FileSystem& fs, datadir::Paths paths, Manifest manifest)
    : fs_(fs), paths_(std::move(paths)), manifest_(std::move(manifest)) {}

absl::StatusOr<std::unique_ptr<Staging>> Staging::Open(FileSystem& fs, const datadir::Paths& paths,
                                                       const Manifest& manifest) {
  KDB_ASSIGN_OR_RETURN(const auto there, Begun(fs, paths));
  std::unique_ptr<Staging> staging(new Staging(fs, paths, there.value_or(manifest)));
  // A killed process may have left a manifest that is not durable yet.
  KDB_RETURN_IF_ERROR(there ? fs.SyncDir(paths.incoming()) : staging->Begin());
  const bool same = staging->manifest_.SerializeAsString() == manifest.SerializeAsString();
  KDB_RETURN_IF_ERROR(same ? staging->FindWhole() : staging->Retarget(manifest));
  return staging;
}

absl::StatusOr<std::optional<Manifest>> Staging::Begun(FileSystem& fs,
                                                       const datadir::Paths& paths) {
  absl::StatusOr<std::optional<Manifest>> there = Read(fs, ManifestOf(paths));
  if (absl::IsDataLoss(there.status()) || absl::IsUnimplemented(there.status())) {
    return std::nullopt;  // it is fetched anew
  }
  return there;
}

absl::Status Staging::Begin() {
  KDB_RETURN_IF_ERROR(DropIncoming(fs_, paths_));
  KDB_RETURN_IF_ERROR(CreateDirs(fs_, paths_.incoming()));
  LinkInstalledFiles(fs_, paths_, manifest_);
  return Write(fs_, ManifestOf(paths_), manifest_);
}

absl::Status Staging::Retarget(const Manifest& manifest) {
  std::set<std::string> kept = UnchangedFiles(manifest_, manifest);
  std::erase_if(verified_, [&kept](const std::string& name) { return !kept.contains(name); });
  // One file can take longer than the leader keeps its log, so its part must survive too.
  const std::string begun = file_ == nullptr ? "" : manifest_.files(next_.file).name();
  const uint64_t offset = next_.offset;
  std::unique_ptr<File> part = std::move(file_);
  if (kept.contains(begun)) {
    kept.insert(PartOf(begun));
  } else {
    part = nullptr;
  }
  KDB_RETURN_IF_ERROR(KeepOnly(kept));
  manifest_ = manifest;
  KDB_RETURN_IF_ERROR(Write(fs_, ManifestOf(paths_), manifest_));
  KDB_RETURN_IF_ERROR(FindWhole());
  if (part != nullptr && next() && manifest_.files(next_.file).name() == begun) {
    file_ = std::move(part);
    next_.offset = offset;
    staged_bytes_ += offset;
  }
  return absl::OkStatus();
}

// Durable on return. Under the next manifest, a stale file would pass for the file of that name.
absl::Status Staging::KeepOnly(const std::set<std::string>& names) {
  KDB_RETURN_IF_ERROR(ForgetIntent(fs_, paths_));
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> there, fs_.List(paths_.incoming()));
  for (const std::string& name : there) {
    if (name == kManifestName || names.contains(name)) continue;
    KDB_RETURN_IF_ERROR(fs_.Remove(paths_.incoming() + "/" + name));
  }
  return fs_.SyncDir(paths_.incoming());
}

std::string Staging::PathOf(int file) const {
  return paths_.incoming() + "/" + manifest_.files(file).name();
}

std::optional<Staging::Position> Staging::next() const {
  if (next_.file == manifest_.files_size()) return std::nullopt;
  return next_;
}

// A file has its own name once it was synced whole. Empty ones are made here, for no bytes of them
// will come.
absl::Status Staging::FindWhole() {
  whole_.assign(manifest_.files_size(), false);
  unverified_.clear();
  total_bytes_ = TotalBytes(manifest_);
  staged_bytes_ = 0;
  next_ = {};
  for (int i = 0; i < manifest_.files_size(); ++i) {
    const uint64_t bytes = manifest_.files(i).bytes();
    KDB_ASSIGN_OR_RETURN(const bool there, fs_.Exists(PathOf(i)));
    if (!there && bytes > 0) continue;
    if (!there) {
      KDB_ASSIGN_OR_RETURN(auto file, fs_.Open(PathOf(i), OpenMode::kCreateNew));
      KDB_RETURN_IF_ERROR(file->Sync());
    }
    NoteWhole(i);
    staged_bytes_ += bytes;
  }
  SkipWhole();
  return absl::OkStatus();
}

void Staging::NoteWhole(int file) {
  whole_[file] = true;
  const raftpb::SnapshotFile& listed = manifest_.files(file);
  if (listed.has_crc32c() && !verified_.contains(listed.name())) unverified_.insert(file);
}

void Staging::SkipWhole() {
  next_.offset = 0;
  while (next_.file < manifest_.files_size() && whole_[next_.file]) ++next_.file;
}

absl::Status Staging::Append(std::string_view bytes) {
  KDB_CHECK(next().has_value());
  const raftpb::SnapshotFile& target = manifest_.files(next_.file);
  if (bytes.size() > target.bytes() - next_.offset) {
    return absl::InvalidArgumentError(fmt::format("{} bytes at {} of {}, which has {}",
                                                  bytes.size(), next_.offset, target.name(),
                                                  target.bytes()));
  }
  if (file_ == nullptr) {
    KDB_ASSIGN_OR_RETURN(file_, fs_.Open(PartOf(PathOf(next_.file)), OpenMode::kCreateOrTruncate));
  }
  KDB_RETURN_IF_ERROR(file_->WriteAt(next_.offset, bytes));
  next_.offset += bytes.size();
  staged_bytes_ += bytes.size();
  if (next_.offset == target.bytes()) return FinishFile();
  unsynced_bytes_ += bytes.size();
  if (unsynced_bytes_ < kSyncEvery) return absl::OkStatus();
  unsynced_bytes_ = 0;
  return file_->DataSync();
}

absl::Status Staging::FinishFile() {
  unsynced_bytes_ = 0;
  KDB_RETURN_IF_ERROR(file_->Sync());
  KDB_RETURN_IF_ERROR(std::exchange(file_, nullptr)->Close());
  const std::string path = PathOf(next_.file);
  KDB_RETURN_IF_ERROR(fs_.Rename(PartOf(path), path));
  KDB_RETURN_IF_ERROR(fs_.SyncDir(paths_.incoming()));
  NoteWhole(next_.file);
  SkipWhole();
  return absl::OkStatus();
}

absl::Status Staging::VerifyFile(int file) {
  KDB_CHECK(whole_[file] && file_ == nullptr);
  const raftpb::SnapshotFile& listed = manifest_.files(file);
  if (!listed.has_crc32c()) return absl::OkStatus();
  absl::Status compared = CompareWithChecksum(fs_, PathOf(file), listed);
  if (compared.ok()) {
    verified_.insert(listed.name());
    unverified_.erase(file);
  }
  if (!absl::IsDataLoss(compared)) return compared;
  KDB_RETURN_IF_ERROR(fs_.Remove(PathOf(file)));
  whole_[file] = false;
  unverified_.erase(file);
  verified_.erase(listed.name());
  staged_bytes_ -= listed.bytes();
  next_.file = std::min(next_.file, file);
  return compared;
}

std::optional<int> Staging::unverified() const {
  if (unverified_.empty() || KDB_MUTANT(snapshot_trusts_kept_file)) return std::nullopt;
  return *unverified_.begin();
}

absl::Status Staging::Commit() {
  KDB_CHECK(!next().has_value());
  KDB_RETURN_IF_ERROR(fs_.SyncDir(paths_.incoming()));
  return Write(fs_, paths_.intent(), manifest_);
}

// A Commit that failed may have left its record, which means the loss of the member without the
// snapshot.
absl::Status DropIncoming(FileSystem& fs, const datadir::Paths& paths) {
  KDB_RETURN_IF_ERROR(ForgetIntent(fs, paths));
  return RemoveTree(fs, paths.incoming());
}

// The sync is not to be left out where there is no record any more: its removal may not be durable.
absl::Status ForgetIntent(FileSystem& fs, const datadir::Paths& paths) {
  KDB_ASSIGN_OR_RETURN(bool there, fs.Exists(paths.intent()));
  if (there) KDB_RETURN_IF_ERROR(fs.Remove(paths.intent()));
  return fs.SyncDir(paths.dir);
}

}  // namespace kdb::snapshot
