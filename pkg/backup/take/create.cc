#include "pkg/backup/take/create.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "pkg/backup/envelope.h"
#include "pkg/backup/inventory.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/requests.h"
#include "pkg/backup/take/checkpoint_upload.h"
#include "pkg/backup/take/log_fetcher.h"
#include "pkg/backup/take/marker.h"
#include "pkg/backup/take/prune.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/status.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::backup {
namespace {

using std::chrono::milliseconds;

constexpr int kBackupAttempts = 4;
constexpr std::chrono::seconds kMarkPatience{20};
constexpr std::chrono::seconds kEmptyGroupPatience{10};
constexpr milliseconds kFirstHold{100};
constexpr milliseconds kLongestHold{1600};
constexpr std::chrono::seconds kKeepLogEvery{30};

// Ids sort by their time, also within a second.
std::string NewBackupId(int64_t now_ms, Random& random) {
  constexpr uint64_t kPerMillisecond = 64;
  return fmt::format(
      "{}-{:04x}",
      absl::FormatTime("%Y%m%d-%H%M%S", absl::FromUnixMillis(now_ms), absl::UTCTimeZone()),
      now_ms % 1000 * kPerMillisecond + random.Uniform(kPerMillisecond));
}

absl::Status CheckNoRescue(const catalog::Catalog& catalog) {
  if (!catalog.has_rescue()) return absl::OkStatus();
  std::vector<uint64_t> lost;
  for (const catalog::LostGroup& group : catalog.rescue().groups()) lost.push_back(group.gid());
  return absl::FailedPreconditionError(
      fmt::format("group {} is in quorum-loss recovery, and a backup needs all slots; take the "
                  "backup when kdbctl rescue has finished",
                  fmt::join(lost, ", ")));
}

// A backup is complete without its report. If that is lost, INFO shows an older backup.
void TellMeta(Servers& servers, const std::string& id, Clock::Duration took,
              const obs::Logger& logger) {
  metapb::ReportBackupRequest report;
  report.set_id(id);
  report.set_took_ms(static_cast<uint64_t>(took / milliseconds(1)));
  absl::Status told = shard::CheckFloor(0, servers.Catalog().apply_level());
  if (told.ok()) told = servers.ReportBackup(report);
  if (!told.ok()) {
    logger->warn("cannot report the backup's outcome to meta, so INFO may not show it: {}",
                 std::string(told.message()));
  }
}

class Creator {
 public:
  Creator(Servers& servers, Repository& repository, const Clock& clock, Random random,
          const CreateOptions& options)
      : servers_(servers),
        repository_(repository),
        clock_(clock),
        random_(random),
        options_(options) {}

  absl::StatusOr<backuppb::Manifest> Run() {
    const int64_t began_ms = clock_.WallMillis();
    KDB_RETURN_IF_ERROR(ReadPrevious());
    absl::StatusOr<backuppb::Manifest> manifest = Attempt();
    for (int i = 1; i < kBackupAttempts && absl::IsAborted(manifest.status()); ++i) {
      options_.logger->warn("starting over: {}", std::string(manifest.status().message()));
      manifest = Attempt();
    }
    if (!kept_.empty()) log_.KeepNoMore(kept_);
    KDB_RETURN_IF_ERROR(manifest.status());
    if (milliseconds(clock_.WallMillis() - began_ms) > kLongestBackup) {
      return absl::DeadlineExceededError(
          "the backup took over 20 hours, so prune may have deleted a part of it");
    }
    KDB_ASSIGN_OR_RETURN(const PieceSizes sizes, repository_.ListPieces());
    KDB_RETURN_IF_ERROR(CheckPieces(*manifest, sizes));
    KDB_RETURN_IF_ERROR(repository_.Write(Repository::BackupName(id_), *manifest));
    return manifest;
  }

 private:
  // Notes those files of the newest backup that the store still has.
  absl::Status ReadPrevious() {
    KDB_ASSIGN_OR_RETURN(const std::vector<std::string> ids, repository_.ListBackups());
    if (ids.empty() || options_.full) return absl::OkStatus();
    backuppb::Manifest newest;
    if (absl::Status read = repository_.Read(Repository::BackupName(ids.back()), &newest);
        !read.ok()) {
      options_.logger->warn("uploading all files: {}", std::string(read.message()));
      return absl::OkStatus();
    }
    KDB_ASSIGN_OR_RETURN(const PieceSizes sizes, repository_.ListPieces());
    for (const backuppb::GroupBackup& group : newest.groups()) {
      backuppb::GroupBackup& before = before_[group.gid()];
      before.set_member_uuid(group.member_uuid());
      for (const backuppb::CheckpointFile& file : group.files()) {
        auto there = [&](const backuppb::Piece& piece) { return CheckPiece(piece, sizes).ok(); };
        if (file.immutable() && std::ranges::all_of(file.pieces(), there))
          *before.add_files() = file;
      }
    }
    return absl::OkStatus();
  }

  absl::StatusOr<backuppb::Manifest> Attempt() {
    CheckpointUpload files({servers_, repository_, clock_, options_.progress, id_,
                            options_.piece_bytes, options_.poll});
    KDB_ASSIGN_OR_RETURN(const backuppb::Mark start, AwaitMark(/*exact=*/false));
    kept_.clear();
    for (const backuppb::GroupMark& group : start.groups()) kept_[group.gid()] = group.index();
    log_.Keep(kept_);
    for (const auto& [gid, index] : kept_) {
      KDB_RETURN_IF_ERROR(files.Open(gid, Candidates(gid), index));
      RenewKeep();
    }
    backuppb::Manifest manifest;
    manifest.set_id(id_);
    KDB_ASSIGN_OR_RETURN(*manifest.mutable_mark(),
                         files.Await([this] { return AwaitMark(/*exact=*/true); }));
    *manifest.mutable_catalog() = servers_.Catalog();
    KDB_RETURN_IF_ERROR(AwaitStore(files, [&] { return KeepOrder(*manifest.mutable_mark()); }));
    for (const backuppb::GroupMark& mark : manifest.mark().groups()) {
      if (!kept_.contains(mark.gid())) return absl::AbortedError("a group has joined");
      backuppb::GroupBackup& group = *manifest.add_groups();
      group.set_gid(mark.gid());
      KDB_RETURN_IF_ERROR(UploadLog(files, mark.index(), group));
    }
    log_.KeepNoMore(std::exchange(kept_, {}));
    for (backuppb::GroupBackup& group : *manifest.mutable_groups()) {
      const absl::Status uploaded = files.Upload(before_[group.gid()], &group);
      Remember(group);
      if (absl::IsAborted(uploaded) && !files.expired())
        failed_members_.insert(group.member_uuid());
      KDB_RETURN_IF_ERROR(uploaded);
    }
    ForEachPiece(manifest, [&](const backuppb::Piece& piece) {
      if (piece.backup() == id_)
        manifest.set_uploaded_bytes(manifest.uploaded_bytes() + piece.bytes());
    });
    return manifest;
  }

  // The store may take minutes. Meanwhile the members must keep their checkpoints and their log.
  absl::Status AwaitStore(CheckpointUpload& files, std::function<absl::Status()> request) {
    const auto renew = [&] {
      files.KeepAlive();
      RenewKeep();
    };
    Requests<absl::Status> requests(repository_.width(), renew, options_.poll);
    requests.Add(0, std::move(request));
    return requests.Next();
  }

  // The newest backup must have the latest time, also if the store has times from a wrong clock.
  absl::Status KeepOrder(backuppb::Mark& mark) {
    const Clock::Duration began = clock_.Monotonic();
    KDB_ASSIGN_OR_RETURN(Inventory inventory, ReadBackups(repository_));
    KDB_ASSIGN_OR_RETURN(inventory.marks, repository_.ListMarks(mark.time_ms() - kLongestSpanMs));
    const int64_t latest_ms = LatestTimeOf(inventory);
    if (milliseconds(latest_ms - mark.time_ms()) <= clock_.Monotonic() - began + kClocksDiffer)
      return absl::OkStatus();
    options_.logger->warn(
        "the time is {}, but the store has times up to {}: choose this backup by its id, not by a "
        "time",
        FormatTime(mark.time_ms()), FormatTime(latest_ms));
    mark.set_time_ms(latest_ms + 1);
    mark.set_ended_ms(latest_ms + 1);
    mark.set_untimed(true);
    return absl::OkStatus();
  }

  // Outlasts an election, and a slot that is between two groups.
  absl::StatusOr<backuppb::Mark> AwaitMark(bool exact) {
    const Clock::Duration began = clock_.Monotonic();
    const Clock::Duration deadline = began + kMarkPatience;
    for (milliseconds hold = kFirstHold;; hold = std::min(2 * hold, kLongestHold)) {
      // A group without slots may get some later, and the archive then needs it in the backup.
      const bool all_groups = clock_.Monotonic() < began + kEmptyGroupPatience;
      absl::StatusOr<backuppb::Mark> mark = TryMark(exact, all_groups, hold);
      if (!absl::IsAborted(mark.status())) return mark;
      if (clock_.Monotonic() >= deadline) return absl::UnavailableError(mark.status().message());
      // The pause is random, so that two backups do not keep each other out.
      KDB_RETURN_IF_ERROR(servers_.Pause(hold + milliseconds(random_.Uniform(hold.count()))));
    }
  }

  absl::StatusOr<backuppb::Mark> TryMark(bool exact, bool all_groups, milliseconds hold) {
    const catalog::Catalog catalog = servers_.Catalog();
    KDB_RETURN_IF_ERROR(CheckNoRescue(catalog));
    KDB_ASSIGN_OR_RETURN(backuppb::Mark mark, marker_.Take(catalog));
    KDB_RETURN_IF_ERROR(marker_.Explain(CheckSupplies(mark, catalog)));
    if (all_groups && !marker_.reached_all())
      return marker_.Explain(absl::AbortedError("a group does not answer"));
    if (!exact) return mark;
    KDB_ASSIGN_OR_RETURN(mark, marker_.TakeExact(catalog.cluster_id(), hold));
    KDB_RETURN_IF_ERROR(CheckSupplies(mark, catalog));
    return mark;
  }

  // The member of the last backup comes first, since the store has its files. Followers come next.
  std::vector<catalog::Member> Candidates(uint64_t gid) {
    const catalog::Catalog catalog = servers_.Catalog();
    const auto group = std::ranges::find(catalog.groups(), gid, &catalog::Group::gid);
    if (group == catalog.groups().end()) return {};
    std::vector<catalog::Member> members(group->members().begin(), group->members().end());
    std::ranges::stable_sort(members, {}, [&](const catalog::Member& member) {
      if (failed_members_.contains(member.uuid())) return 3;
      if (member.uuid() == before_[gid].member_uuid()) return 0;
      return member.address() == marker_.leader(gid) ? 2 : 1;
    });
    return members;
  }

  absl::Status UploadLog(CheckpointUpload& files, uint64_t last, backuppb::GroupBackup& group) {
    const uint64_t checkpoint = files.index(group.gid());
    for (uint64_t done = checkpoint; done < last;) {
      const absl::StatusOr<backuppb::Segment> segment =
          files.Await([&] { return log_.Fetch(group.gid(), done + 1, last); });
      if (IsFinal(segment.status())) return segment.status();
      if (!segment.ok()) return absl::AbortedError(segment.status().message());
      KDB_RETURN_IF_ERROR(AwaitStore(files, [&] {
        KDB_ASSIGN_OR_RETURN(*group.add_log(), repository_.WritePiece(id_, Wrap(*segment)));
        return absl::OkStatus();
      }));
      done += segment->entries_size();
      options_.progress(fmt::format("copying the log of group {}", group.gid()), done - checkpoint,
                        last - checkpoint);
      files.KeepAlive();
      RenewKeep();
    }
    return absl::OkStatus();
  }

  void RenewKeep() {
    if (clock_.Monotonic() - kept_at_ < kKeepLogEvery) return;
    kept_at_ = clock_.Monotonic();
    log_.Keep(kept_);
  }

  // Notes the files that an attempt has uploaded, so that the next one can use them.
  void Remember(const backuppb::GroupBackup& group) {
    backuppb::GroupBackup& before = before_[group.gid()];
    if (before.member_uuid() != group.member_uuid()) before.Clear();
    before.set_member_uuid(group.member_uuid());
    before.mutable_files()->MergeFrom(group.files());
  }

  Servers& servers_;
  Repository& repository_;
  const Clock& clock_;
  Random random_;
  const CreateOptions& options_;
  const std::string id_ = NewBackupId(clock_.WallMillis(), random_);
  Marker marker_{servers_, clock_};
  LogFetcher log_{servers_, random_.Next()};
  std::map<uint64_t, uint64_t> kept_;  // by group: the members keep the log after this index
  Clock::Duration kept_at_ = clock_.Monotonic();
  std::map<uint64_t, backuppb::GroupBackup> before_;
  std::set<std::string> failed_members_;
};

}  // namespace

absl::StatusOr<backuppb::Manifest> CreateBackup(Servers& servers, Repository& repository,
                                                const Clock& clock, Random random,
                                                const CreateOptions& options) {
  const Clock::Duration began = clock.Monotonic();
  absl::StatusOr<backuppb::Manifest> manifest =
      Creator(servers, repository, clock, random, options).Run();
  if (!absl::IsCancelled(manifest.status())) {
    TellMeta(servers, manifest.ok() ? manifest->id() : "", clock.Monotonic() - began,
             options.logger);
  }
  return manifest;
}

}  // namespace kdb::backup
