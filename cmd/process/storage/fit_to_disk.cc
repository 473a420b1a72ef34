#include "cmd/process/storage/fit_to_disk.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <algorithm>
#include <string>

namespace kdb::process {
namespace {

constexpr uint64_t kUnknownDiskBytes = uint64_t{1} << 50;
constexpr uint64_t kPercentFromWarningToFull = 4;

// The directory does not exist before the first start.
uint64_t DiskBytesOf(FileSystem& fs, std::string dir) {
  for (;;) {
    const absl::StatusOr<FileSystem::Space> space = fs.DiskSpace(dir);
    if (space.ok() && space->total_bytes > 0) return space->total_bytes;
    std::string parent = ParentOf(dir);
    if (space.ok() || parent == dir) return kUnknownDiskBytes;
    dir = std::move(parent);
  }
}

}  // namespace

DiskSizes FitToDisk(const member::Environment& env, member::ServerOptions& server) {
  const uint64_t disk_bytes = DiskBytesOf(env.fs, server.member.data_dir);
  const DiskSizes sizes = DiskSizesFor(disk_bytes);
  std::string lowered;
  auto lower = [&lowered](const char* name, uint64_t& value, uint64_t usual, uint64_t bound) {
    if (value <= bound || value > usual) return false;
    value = bound;
    lowered += fmt::format(" {}={}", name, bound);
    return true;
  };
  const raftnode::Options usual;
  raftnode::Options& raft = server.member.raft;
  lower("segment-size", raft.wal.segment_bytes, usual.wal.segment_bytes, sizes.segment_size);
  lower("flush-log", raft.flush_log_bytes, usual.flush_log_bytes, sizes.flush_log);
  lower("log-keep", raft.log_keep_bytes, usual.log_keep_bytes, sizes.log_keep);
  raftnode::DiskLimits& disk = raft.disk;
  disk.min_free_bytes = std::min(disk.min_free_bytes, sizes.reserve);
  if (lower("disk-full", disk.full_percent, usual.disk.full_percent, sizes.disk_full)) {
    lower("disk-warn", disk.warn_percent, disk.warn_percent,
          sizes.disk_full - kPercentFromWarningToFull);
  }
  if (!lowered.empty())
    env.logger->info("the disk has only {} MiB, so:{}", disk_bytes >> 20, lowered);
  return sizes;
}

void FitLogRetention(FileSystem& fs, uint64_t memory_bytes, bool hold_is_given,
                     member::ServerOptions& server) {
  raftnode::Options& raft = server.member.raft;
  const uint64_t disk_bytes = DiskBytesOf(fs, server.member.data_dir);
  rlimit files{};
  if (disk_bytes == kUnknownDiskBytes || getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  const LogRetention retention = LogRetentionFor({.disk_bytes = disk_bytes,
                                                  .memory_bytes = memory_bytes,
                                                  .descriptors = files.rlim_cur,
                                                  .segment_bytes = raft.wal.segment_bytes});
  if (!hold_is_given) raft.log_hold_bytes = retention.hold_bytes;
  raft.log_absent_bytes = retention.absent_bytes;
  raft.log_hold_entries = retention.hold_entries;
}

}  // namespace kdb::process
