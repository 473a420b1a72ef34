#include "pkg/testing/sim/sim_disk.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/base/status.h"
#include "pkg/snapshot/manifest.h"
#include "pkg/testing/rocks/stepped_engine.h"

namespace kdb::sim {
namespace {

absl::Status CopyFiles(FileSystem& from, FileSystem& to, const std::string& path) {
  const absl::StatusOr<std::vector<std::string>> names = from.List(path);
  if (!names.ok()) {  // it is no directory
    KDB_ASSIGN_OR_RETURN(const std::string content, ReadFile(from, path));
    return WriteFileDurably(to, path, content);
  }
  KDB_RETURN_IF_ERROR(CreateDirs(to, path));
  for (const std::string& name : *names) {
    KDB_RETURN_IF_ERROR(CopyFiles(from, to, fmt::format("{}/{}", path, name)));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<storage::Engine*> SimDisk::OpenEngine(const std::string& dir) {
  if (kind_ == EngineKind::kMemory) return OpenMemoryEngine(dir);
  KDB_ASSIGN_OR_RETURN(rocks_, rocks::OpenSteppedEngine(*files_, dir, clock_));
  return rocks_.get();
}

absl::StatusOr<storage::Engine*> SimDisk::OpenMemoryEngine(const std::string& dir) {
  // The engine's own files are not simulated: it is known by the snapshot that it began with.
  KDB_ASSIGN_OR_RETURN(auto manifest, snapshot::Read(*files_, dir + "/" + snapshot::kManifestName));
  std::string installed = manifest.has_value() ? manifest->id() : "";
  if (memory_ == nullptr || installed != snapshot_) {
    KDB_ASSIGN_OR_RETURN(memory_, storage::OpenMemoryEngine(*files_, dir));
    snapshot_ = std::move(installed);
  }
  return memory_.get();
}

void SimDisk::BeginEnd(End how, Random& random) {
  if (how == End::kPowerOff && rocks_ != nullptr) {
    // The number of draws depends on what RocksDB left unsynced: it must not shift all others.
    Random own(random.Next());
    files_->Crash(own);
  } else if (how == End::kPowerOff) {
    files_->Crash(random);
  }
  if (how != End::kStop) faults().StopAfter(0);
}

void SimDisk::FinishEnd(End how, Random& random) {
  rocks_ = nullptr;
  if (how != End::kStop) faults().Clear();
  if (memory_ != nullptr) memory_->Crash(random);
}

absl::Status SimDisk::CopyFrom(SimDisk& original) {
  KDB_RETURN_IF_ERROR(CopyFiles(original.files(), files(), kDataDir));
  if (kind_ == EngineKind::kRocks) return absl::OkStatus();
  const std::string dir = "/engine";
  KDB_RETURN_IF_ERROR(original.memory_->Checkpoint(dir));
  KDB_RETURN_IF_ERROR(CopyFiles(original.files(), files(), dir));
  KDB_ASSIGN_OR_RETURN(memory_, storage::OpenMemoryEngine(files(), dir));
  snapshot_ = original.snapshot_;
  return RemoveTree(original.files(), dir);
}

void SimDisk::Wipe() {
  memory_ = nullptr;
  snapshot_.clear();
  files_ = std::make_unique<MemoryFileSystem>(
      CrashOptions{.grow_in_order = kind_ == EngineKind::kRocks});
}

}  // namespace kdb::sim
