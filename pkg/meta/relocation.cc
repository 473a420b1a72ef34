#include "pkg/meta/relocation.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>
#include <vector>

namespace kdb::meta {

// If the file cannot be seen, waiting is the safe choice.
Relocation::Relocation(FileSystem& fs, const std::string& dir, obs::Logger logger)
    : fs_(fs),
      path_(dir + "/relocating"),
      logger_(std::move(logger)),
      begun_(fs.Exists(path_).value_or(true)) {}

// A concurrent End may leave the file behind, which makes the next start wait for the reports.
absl::Status Relocation::Begin() {
  {
    MutexLock lock(mu_);
    if (ended_) return absl::OkStatus();
    begun_ = true;
  }
  return WriteFileDurably(fs_, path_, "");
}

void Relocation::NoteReport(uint64_t gid) {
  MutexLock lock(mu_);
  if (!ended_) reported_.insert(gid);
}

void Relocation::End() {
  {
    MutexLock lock(mu_);
    ended_ = true;
    if (!std::exchange(begun_, false)) return;
  }
  if (const absl::Status removed = fs_.Remove(path_); !removed.ok()) {
    logger_->warn("the next start will wait for reports of all shard groups: {}",
                  removed.ToString());
  }
}

bool Relocation::under_way() const {
  MutexLock lock(mu_);
  return begun_;
}

absl::Status Relocation::CheckReports(const catalog::Catalog& catalog) const {
  std::vector<uint64_t> silent;
  MutexLock lock(mu_);
  for (const catalog::Group& group : catalog.groups()) {
    const bool reports =
        group.state() != catalog::Group::REGISTERED && group.state() != catalog::Group::ABANDONED;
    if (reports && !reported_.contains(group.gid())) silent.push_back(group.gid());
  }
  if (silent.empty()) return absl::OkStatus();
  return absl::UnavailableError(fmt::format(
      "this meta server has a new address, and serves its catalog once every shard group has "
      "reported there; still missing: group {}. Restart their servers with the new address in "
      "--meta, and run kdbctl member --server ADDRESS update for those that have moved. If a "
      "group is gone for good, use kdbctl recover with --lost. To make a test cluster, restore a "
      "backup instead of copying disks (kdb-backup restore)",
      fmt::join(silent, ",")));
}

}  // namespace kdb::meta
