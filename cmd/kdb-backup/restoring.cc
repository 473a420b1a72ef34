// The verbs that bring data out of a store: restore and export.
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "cmd/kdb-backup/print.h"
#include "cmd/kdb-backup/removed_on_signal.h"
#include "cmd/kdb-backup/scratch.h"
#include "cmd/kdb-backup/verbs.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/restore/point_replay.h"
#include "pkg/backup/restore/rdb_export.h"
#include "pkg/backup/restore/restore.h"
#include "pkg/backup/successors.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"

namespace kdb {
namespace {

absl::Status ParseShape(const BackupFlags& flags, backup::RestoreOptions& options) {
  KDB_ASSIGN_OR_RETURN(options.meta, ParseServers("--meta", flags.meta));
  std::set<std::string> all(options.meta.begin(), options.meta.end());
  for (const std::string& group : flags.groups) {
    const size_t equals = group.find('=');
    uint64_t gid = 0;
    if (equals == std::string::npos || !absl::SimpleAtoi(group.substr(0, equals), &gid) ||
        gid == 0 || options.groups.contains(gid)) {
      return absl::InvalidArgumentError(
          "each --group is ID=HOST:PORT,HOST:PORT,... with a unique ID of 1 or more");
    }
    KDB_ASSIGN_OR_RETURN(options.groups[gid], ParseServers("--group", group.substr(equals + 1)));
    for (const std::string& server : options.groups[gid]) {
      if (!all.insert(server).second) return absl::InvalidArgumentError(server + " is named twice");
    }
  }
  if (options.groups.size() <= shard::kSlots) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("a cluster has at most {} groups", shard::kSlots));
}

// A time that cannot be read is refused like one outside the windows.
absl::StatusOr<backup::Choice> ChoiceOrWindows(Invocation& run, backup::Repository& repository) {
  absl::StatusOr<backup::Choice> choice = run.Choice();
  if (choice.ok()) return choice;
  KDB_ASSIGN_OR_RETURN(const backup::Inventory inventory, backup::ReadInventory(repository));
  return backup::PointFinder(repository, inventory).WithWindows(choice.status());
}

// The report has one warning a line. Kubernetes keeps only 4 KiB of it.
void NoteWarnings(Invocation& run, const std::vector<std::string>& warnings) {
  constexpr size_t kMaxWarningBytes = 2000;
  std::string lines;
  for (const std::string& warning : warnings) {
    if (lines.size() > kMaxWarningBytes) {
      lines += "the log has more warnings\n";
      break;
    }
    lines += warning + "\n";
  }
  run.Note("warnings", lines);  // also if empty: the report of an older release has no such field
}

// Only "the newest moment" can be meant for another cluster.
absl::StatusOr<std::vector<std::string>> WarningsOfSuccessors(Invocation& run,
                                                              const backup::Repository& source,
                                                              const backup::Choice& choice) {
  std::vector<std::string> warnings;
  if (!choice.backup.empty() || choice.at_ms) return warnings;
  KDB_ASSIGN_OR_RETURN(store::Store * store, run.OpenStore());
  const auto successors = backup::FindSuccessors(*store, source.cluster_id());
  // A key may be allowed to read only this cluster's folder, which is enough for the restore.
  if (!successors.ok()) {
    warnings.push_back("cannot check whether a newer cluster was restored from this one: " +
                       std::string(successors.status().message()));
    run.logger()->warn("{}", warnings.back());
    return warnings;
  }
  for (const std::string& id : *successors) {
    warnings.push_back(fmt::format(
        "cluster {0} was restored from this one, and has backups of its own in the store. For the "
        "newest data, restore with --cluster {0} instead",
        id));
    run.logger()->warn("{}", warnings.back());
  }
  return warnings;
}

rdb::Padding PaddingFor(const std::string& server) {
  if (server.empty()) return rdb::Padding::kUnknown;
  return server == "eraftkdb" || server == "redis-7" ? rdb::Padding::kPadded
                                                     : rdb::Padding::kUnpadded;
}

absl::StatusOr<uint64_t> WriteRdb(Invocation& run, backup::Repository& repository,
                                  const backup::Point& point, const backup::ReplayOptions& replay,
                                  const migrate::DatabaseChoice& databases, File& file) {
  uint64_t offset = 0;
  uint64_t total = 0;
  for (const backup::GroupPoint& group : point.groups) total += group.mark.keys();
  const backup::RdbExport* writer = nullptr;
  auto sink = [&](std::string_view bytes) {
    if (writer != nullptr) replay.progress("writing keys", writer->keys(), total);
    return file.WriteAt(std::exchange(offset, offset + bytes.size()), bytes);
  };
  const bool drop = run.flags().drop_field_expiry;
  // A mark from a clock that was ahead must not make keys expire early.
  const int64_t now_ms = std::min(point.mark.time_ms(), run.clock().WallMillis());
  backup::RdbExport rdb(
      sink, {.now_ms = now_ms,
             .match = run.flags().match,
             .databases = databases,
             .padding = PaddingFor(run.flags().server),
             .drop_field_expiry = drop,
             .rewrite_start = [&](std::string_view bytes) { return file.WriteAt(0, bytes); }});
  writer = &rdb;
  auto add = [&](const backup::GroupPoint& group, const backup::ReplayedGroup& state,
                 std::span<const shard::Slot> slots) {
    return rdb.AddSlots(state.engine(), slots, backup::CalendarAt(point.mark, group.mark.gid()));
  };
  KDB_RETURN_IF_ERROR(backup::ReplayPoint(repository, point, replay, add));
  KDB_RETURN_IF_ERROR(rdb.Finish());
  KDB_RETURN_IF_ERROR(file.Sync());
  if (rdb.expiring_fields() > 0 && (drop || run.flags().server != "eraftkdb")) {
    run.logger()->warn("{} fields of hashes expire{}", rdb.expiring_fields(),
                       drop ? ", but not in the file"
                            : ", so the file needs Redis 7.4 or later. For an older one or for "
                              "Valkey, pass --drop-field-expiry");
  }
  if (rdb.held_keys() > 0) {
    run.logger()->warn(
        "expiry was paused at that moment: {} keys in the file are due, or have fields that are. A "
        "server that loads the file drops what is due; kdb-backup restore keeps it",
        rdb.held_keys());
  }
  for (const int database : rdb.limited_databases()) {
    run.logger()->warn(
        "database {} has a limit, which the file drops: set it again after an import{}", database,
        database == 0 ? "" : ". kdb-backup restore keeps it");
  }
  return rdb.keys();
}

}  // namespace

absl::Status RestoreVerb(Invocation& run) {
  const Clock::Duration began = run.clock().Monotonic();
  backup::RestoreOptions options{
      .choice = {}, .meta = {}, .groups = {}, .tls = {}, .logger = run.logger()};
  options.skip_default_user = run.flags().skip_default_user;
  KDB_RETURN_IF_ERROR(ParseShape(run.flags(), options));
  KDB_ASSIGN_OR_RETURN(options.tls, run.Tls());
  KDB_ASSIGN_OR_RETURN(const auto repository, run.OpenRepository());
  KDB_ASSIGN_OR_RETURN(options.choice, ChoiceOrWindows(run, *repository));
  KDB_ASSIGN_OR_RETURN(auto warnings, WarningsOfSuccessors(run, *repository, options.choice));
  KDB_ASSIGN_OR_RETURN(const auto scratch, Scratch::Open(run));
  KDB_ASSIGN_OR_RETURN(const backup::Restored restored,
                       backup::Restore(*repository, options, scratch->options()));
  run.NotePoint(restored.point);
  warnings.insert(warnings.end(), restored.point.warnings.begin(), restored.point.warnings.end());
  NoteWarnings(run, warnings);
  // A restore needs no right to write to its store.
  if (const auto noted = backup::RecordSuccessor(*repository, restored.cluster_id); !noted.ok()) {
    run.logger()->info("the store does not record this restore: {}", std::string(noted.message()));
  }
  const std::string time = backup::FormatTime(restored.point.mark.time_ms());
  if (restored.was_done) {
    Print(stdout, "cluster {} was already restored to {}; nothing was changed\n",
          restored.cluster_id, time);
  } else {
    Print(stdout, "restored {} as cluster {}, in {:.1f} s\n", time, restored.cluster_id,
          Seconds(run.clock().Monotonic() - began));
  }
  return absl::OkStatus();
}

absl::Status ExportVerb(Invocation& run) {
  KDB_ASSIGN_OR_RETURN(const auto databases,
                       migrate::DatabaseChoice::Parse(run.flags().databases, migrate::kDatabases));
  const std::string& path = run.flags().file;
  std::error_code unknown;  // Open reports it
  if (const auto status = std::filesystem::status(path, unknown);
      std::filesystem::exists(status) && !std::filesystem::is_regular_file(status)) {
    return absl::InvalidArgumentError(path +
                                      " is not a regular file; give a name such as dump.rdb");
  }
  KDB_ASSIGN_OR_RETURN(const auto repository, run.OpenRepository());
  KDB_ASSIGN_OR_RETURN(const backup::Choice choice, ChoiceOrWindows(run, *repository));
  KDB_ASSIGN_OR_RETURN(const backup::Inventory inventory, backup::ReadInventory(*repository));
  KDB_ASSIGN_OR_RETURN(const backup::Point point,
                       backup::PointFinder(*repository, inventory).Find(choice));
  run.NotePoint(point);
  for (const std::string& warning : point.warnings) run.logger()->warn("{}", warning);
  KDB_ASSIGN_OR_RETURN(const auto scratch, Scratch::Open(run));
  KDB_RETURN_IF_ERROR(backup::CheckReplayable(point, scratch->options()));
  FileSystem& fs = scratch->options().fs;
  // The name is random, because two exports to one file must not write into each other's part.
  const std::string part = fmt::format("{}.{:08x}.part", path, static_cast<uint32_t>(SystemSeed()));
  const RemovedOnSignal on_signal(part);
  KDB_ASSIGN_OR_RETURN(const auto file, fs.Open(part, OpenMode::kCreateNew));
  const absl::StatusOr<uint64_t> keys =
      WriteRdb(run, *repository, point, scratch->options(), databases, *file);
  if (!keys.ok()) {
    fs.Remove(part).IgnoreError();  // its name says that it is not whole
    return keys.status();
  }
  KDB_RETURN_IF_ERROR(fs.Rename(part, path));
  KDB_RETURN_IF_ERROR(fs.SyncDir(ParentOf(path)));
  Print(stdout, "exported {} keys as of {} to {}\n", *keys,
        backup::FormatTime(point.mark.time_ms()), path);
  return absl::OkStatus();
}

}  // namespace kdb
