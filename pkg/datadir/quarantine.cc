#include "pkg/datadir/quarantine.h"

#include <fmt/format.h>

#include "pkg/base/damage.h"
#include "pkg/base/log_trouble.h"
#include "pkg/base/status.h"
#include "pkg/env/sealed_file.h"

namespace kdb::datadir {
namespace {

constexpr uint8_t kMarkVersion = 1;

std::string PathIn(const std::string& dir) { return dir + "/quarantine"; }

std::string AdviceFor(std::string_view reason) {
  if (NamesTrouble(reason, kHasLostWrites)) {
    return "This replica does not vote or serve. Do not empty or delete this directory before you "
           "have copied it (docs/operations-reference.md#a-log-that-lost-its-end)";
  }
  const std::string_view rest =
      NamesTrouble(reason, kLostLogEnd)
          ? "A group's only member can go on without the lost writes: --accept-data-loss"
          : "The group may still need this replica's vote";
  return fmt::format(
      "This replica does not serve, because its data cannot be trusted. If the group has a leader, "
      "{}. If most members are damaged, as file copies of running servers are, run kdbctl rescue "
      "for a shard group, or kdbctl recover for the meta group "
      "(docs/disaster-recovery.md#start-from-file-copies). Keep this server running until the "
      "group is healthy, or a step says otherwise. {}",
      kReplaceMember, rest);
}

}  // namespace

absl::Status Quarantine(FileSystem& fs, const std::string& dir, const absl::Status& why) {
  KDB_ASSIGN_OR_RETURN(bool already, fs.Exists(PathIn(dir)));
  if (already && !NamesTrouble(why.ToString(), kHasLostWrites)) return absl::OkStatus();
  return WriteSealed(fs, PathIn(dir), kMarkVersion, std::string(why.message()));
}

absl::Status CheckNotQuarantined(FileSystem& fs, const std::string& dir) {
  KDB_ASSIGN_OR_RETURN(bool quarantined, fs.Exists(PathIn(dir)));
  if (!quarantined) return absl::OkStatus();
  absl::StatusOr<std::string> why = ReadSealed(fs, PathIn(dir), kMarkVersion);
  const std::string reason = why.ok() ? *why : "the reason cannot be read";
  return absl::DataLossError(
      fmt::format("directory {} is in quarantine: {}. {}", dir, reason, AdviceFor(reason)));
}

absl::Status LiftQuarantineOfLostEnd(FileSystem& fs, const std::string& dir) {
  if (!NamesTrouble(CheckNotQuarantined(fs, dir).ToString(), kLostLogEnd)) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const std::unique_ptr<FileLock> lock, fs.Lock(dir + "/LOCK"));
  KDB_RETURN_IF_ERROR(fs.Remove(PathIn(dir)));
  return fs.SyncDir(dir);
}

}  // namespace kdb::datadir
