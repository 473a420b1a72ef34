#include "cmd/kdb-backup/scratch.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <system_error>
#include <utility>
#include <vector>

#include "pkg/backup/standby/copy_memory.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/rocks/damaged_engine.h"
#include "pkg/storage/write_buffer.h"

namespace kdb {
namespace {

constexpr std::string_view kPrefix = "kdb-backup-scratch-";
constexpr rocks::Options kScratchEngine{.block_cache_bytes = 32 << 20, .memtable_bytes = 16 << 20};
constexpr size_t kScratchBufferBytes = 48 << 20;
constexpr rocks::Options kCopyEngine{.block_cache_bytes = 8 << 20, .memtable_bytes = 16 << 20};
constexpr size_t kCopyBufferBytes = 12 << 20;

}  // namespace

struct Scratch::Sizes {
  rocks::Options engine;
  size_t buffer_bytes = 0;
};

absl::StatusOr<std::unique_ptr<Scratch>> Scratch::Open(const Invocation& run) {
  const BackupFlags& flags = run.flags();
  std::unique_ptr<Scratch> scratch(new Scratch());
  KDB_RETURN_IF_ERROR(CreateDirs(*scratch->fs_, flags.scratch));
  KDB_RETURN_IF_ERROR(scratch->RemoveLeftovers(flags.scratch));
  std::string dir = flags.scratch + "/" + std::string(kPrefix) + "XXXXXX";
  if (::mkdtemp(dir.data()) == nullptr) {
    return absl::FailedPreconditionError("cannot write in " + flags.scratch + ": " +
                                         std::generic_category().message(errno) +
                                         "; choose another --scratch");
  }
  scratch->dir_ = dir;
  scratch->on_signal_.emplace(dir);
  KDB_ASSIGN_OR_RETURN(scratch->lock_, scratch->fs_->Lock(dir + "/lock"));
  KDB_RETURN_IF_ERROR(CreateDirs(*scratch->fs_, dir + "/replay"));
  scratch->options_.dir = dir + "/replay/state";
  scratch->SetOptions(run, [] { return Sizes{kScratchEngine, kScratchBufferBytes}; });
  return scratch;
}

std::unique_ptr<Scratch> Scratch::ForStandby(const Invocation& run, std::function<int()> copies) {
  std::unique_ptr<Scratch> scratch(new Scratch());
  scratch->SetOptions(run, [copies = std::move(copies)] {
    const size_t divisor = backup::CopyMemoryDivisor(copies());
    return Sizes{{.block_cache_bytes = kCopyEngine.block_cache_bytes / divisor,
                  .memtable_bytes = kCopyEngine.memtable_bytes / divisor},
                 kCopyBufferBytes / divisor};
  });
  return scratch;
}

// If this fails, the next run removes the directory.
Scratch::~Scratch() {
  if (!dir_.empty()) RemoveTree(*fs_, dir_).IgnoreError();
}

// A run takes its lock before it makes "replay", and holds it until it ends.
absl::Status Scratch::RemoveLeftovers(const std::string& parent) {
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> names, fs_->List(parent));
  for (const std::string& name : names) {
    const std::string dir = fmt::format("{}/{}", parent, name);
    struct stat info {};
    const bool ours = name.starts_with(kPrefix) && ::lstat(dir.c_str(), &info) == 0 &&
                      S_ISDIR(info.st_mode) && info.st_uid == ::geteuid();
    if (!ours || !fs_->Exists(dir + "/replay").value_or(false)) continue;
    if (const auto lock = fs_->Lock(dir + "/lock"); lock.ok())
      KDB_RETURN_IF_ERROR(RemoveTree(*fs_, dir));
  }
  return absl::OkStatus();
}

void Scratch::SetOptions(const Invocation& run, std::function<Sizes()> sizes) {
  using OpenedEngine = absl::StatusOr<std::unique_ptr<storage::Engine>>;
  options_.open_engine = [this, sizes = std::move(sizes)](const std::string& dir) -> OpenedEngine {
    const Sizes now = sizes();
    KDB_ASSIGN_OR_RETURN(auto engine, rocks::OpenRocksEngine(*fs_, dir, now.engine));
    return storage::NewBufferedEngine(std::move(engine),
                                      {.bytes = now.buffer_bytes, .seed = SystemSeed()}, *writer_);
  };
  options_.any_architecture = run.flags().any_architecture;
  options_.allow_mismatch = run.flags().allow_mismatch;
  options_.keep_free_percent = run.flags().keep_free;
  options_.logger = run.logger();
  options_.progress = PrintedProgress();
}

absl::StatusOr<std::unique_ptr<storage::Engine>> Scratch::OpenDamaged(const std::string& dir) {
  return rocks::OpenDamagedEngine(*fs_, dir, kScratchEngine);
}

}  // namespace kdb
