#include "pkg/backup/take/prune.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "pkg/backup/inventory.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/requests.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

using Backups = std::span<const BackupSummary>;

// Returns how many of the oldest backups can go.
size_t CountExpired(const Inventory& inventory, int64_t cutoff_ms) {
  const auto before = static_cast<size_t>(std::ranges::count_if(
      inventory.backups, [&](const auto& backup) { return backup.mark.time_ms() < cutoff_ms; }));
  const bool archived = std::ranges::any_of(
      inventory.marks, [&](const MarkSpan& span) { return span.last_ms >= cutoff_ms; });
  // With an archive, the last backup before the cutoff restores the first times after it.
  const bool keeps_one = archived || before == inventory.backups.size();
  return before > 0 && keeps_one ? before - 1 : before;
}

// Returns the time from which each timeline has needed backups. One that is left out needs none.
std::map<uint64_t, int64_t> TimelineStarts(const std::vector<MarkSpan>& marks, int64_t oldest_ms) {
  std::map<uint64_t, int64_t> starts;
  uint64_t newest = 0;
  for (const MarkSpan& span : marks) newest = std::max(newest, span.timeline);
  for (const MarkSpan& span : marks) {
    if (span.last_ms >= oldest_ms || span.timeline == newest)
      starts.try_emplace(span.timeline, span.chain_ms);
  }
  return starts;
}

// No kept backup since `start_ms` needs the group's log up to this index.
uint64_t UnneededLog(Backups kept, uint64_t gid, int64_t start_ms) {
  if (kept.back().mark.time_ms() < start_ms) return 0;  // the first one is yet to come
  uint64_t index = UINT64_MAX;
  for (const BackupSummary& backup : kept) {
    if (backup.mark.time_ms() < start_ms) continue;
    if (std::ranges::find(backup.retired, gid) != backup.retired.end()) continue;
    index = std::min(index, IndexOf(backup.mark, gid));
  }
  return index;
}

class Pruner {
 public:
  Pruner(Repository& repository, int64_t now_ms, const PruneOptions& options)
      : repository_(repository), now_ms_(now_ms), options_(options) {}

  absl::StatusOr<Pruned> Run() {
    KDB_ASSIGN_OR_RETURN(const Inventory inventory, ReadInventory(repository_));
    if (!inventory.damaged.empty()) {
      return WithContext("nothing was deleted; repair or delete this manifest first",
                         inventory.damaged[0]);
    }
    const Backups all(inventory.backups);
    const size_t expired = CountExpired(inventory, Before(options_.keep));
    if (expired > 0) KDB_RETURN_IF_ERROR(CheckOneIsWhole(all.subspan(expired)));
    // A full or locked store keeps its backups for now. The deletions below make room for the next
    // prune, and remove an expired copy that it could not replace.
    absl::Status expiry = ExpireAll(all.first(expired));
    const bool locked = absl::IsPermissionDenied(expiry);
    if (!expiry.ok() && !locked && !absl::IsResourceExhausted(expiry)) return expiry;
    const Backups kept = all.subspan(pruned_.backups.size());
    pruned_.kept_backups = kept.size();
    if (!kept.empty()) KDB_RETURN_IF_ERROR(PruneArchive(kept, inventory.marks));
    for (const BackupSummary& backup : options_.dry_run ? all : kept) {
      KDB_RETURN_IF_ERROR(NeedPiecesOf(Repository::BackupName(backup.id)));
    }
    KDB_RETURN_IF_ERROR(PruneExpired());
    KDB_RETURN_IF_ERROR(PrunePieces());
    KDB_RETURN_IF_ERROR(FinishDeletions());
    if (expiry.ok()) return pruned_;
    if (locked) {
      return WithContext(
          "the store refuses to delete a backup; make --keep longer than its retention period, or "
          "do not prune",
          expiry);
    }
    return WithContext("the store is full; while no backup is being taken, prune with --grace 0s",
                       expiry);
  }

 private:
  int64_t Before(std::chrono::milliseconds time) const { return now_ms_ - time.count(); }

  absl::Status Delete(const std::string& name) {
    ++pruned_.objects;
    if (options_.dry_run) return absl::OkStatus();
    deletions_.Add(0, [this, name] { return repository_.Delete(name); });
    return deletions_.HasRoom(0) ? absl::OkStatus() : FinishDeletion();
  }

  // No kept backup needs any of these objects, so one that stays does no harm.
  absl::Status FinishDeletion() {
    absl::Status deleted = deletions_.Next();
    if (!absl::IsPermissionDenied(deleted)) return deleted;
    --pruned_.objects;
    ++pruned_.refused;
    pruned_.first_refusal.Update(deleted);
    return absl::OkStatus();
  }

  absl::Status FinishDeletions() {
    while (!deletions_.empty()) KDB_RETURN_IF_ERROR(FinishDeletion());
    return absl::OkStatus();
  }

  // Else the backups that have expired may be the last ones that can be restored.
  absl::Status CheckOneIsWhole(Backups kept) {
    KDB_ASSIGN_OR_RETURN(const PieceSizes sizes, repository_.ListPieces());
    absl::Status whole;
    for (const BackupSummary& backup : kept) {
      const absl::StatusOr<backuppb::Manifest> manifest = ReadManifest(repository_, backup.id);
      if (!manifest.ok() && !absl::IsNotFound(manifest.status())) return manifest.status();
      whole = manifest.ok() ? CheckPieces(*manifest, sizes) : manifest.status();
      if (whole.ok()) return whole;
    }
    return WithContext("nothing was deleted, because no newer backup is complete; take a backup",
                       whole);
  }

  absl::Status ExpireAll(Backups backups) {
    for (const BackupSummary& backup : backups) {
      KDB_RETURN_IF_ERROR(Expire(backup.id));
      pruned_.backups.push_back(backup.id);
    }
    return absl::OkStatus();
  }

  // The copy protects the pieces for the grace period: a backup under way may be using them.
  absl::Status Expire(const std::string& id) {
    if (options_.dry_run) return absl::OkStatus();
    if (options_.grace.count() == 0) return repository_.Delete(Repository::BackupName(id));
    const absl::StatusOr<backuppb::Manifest> backup = ReadManifest(repository_, id);
    if (absl::IsNotFound(backup.status())) return absl::OkStatus();  // another prune was faster
    KDB_RETURN_IF_ERROR(backup.status());
    KDB_RETURN_IF_ERROR(repository_.Write(Repository::ExpiredName(id), *backup));
    return repository_.Delete(Repository::BackupName(id));
  }

  // Marks go before the log that they need.
  absl::Status PruneArchive(Backups kept, const std::vector<MarkSpan>& marks) {
    const int64_t oldest_ms = kept.front().mark.time_ms();
    for (const MarkSpan& span : marks) {
      if (span.last_ms < oldest_ms) KDB_RETURN_IF_ERROR(Delete(Repository::NameOf(span)));
    }
    KDB_RETURN_IF_ERROR(FinishDeletions());
    KDB_ASSIGN_OR_RETURN(const auto logs, repository_.ListLog());
    const std::map<uint64_t, int64_t> starts = TimelineStarts(marks, oldest_ms);
    for (const auto& [gid, spans] : logs) {
      for (const LogSpan& span : spans) {
        const auto start = starts.lower_bound(span.timeline);
        const bool ended = start != starts.end() && start->first != span.timeline;
        const int64_t start_ms = start == starts.end() ? 0 : start->second;
        const uint64_t unneeded = ended ? UINT64_MAX : UnneededLog(kept, gid, start_ms);
        if (span.last <= unneeded) KDB_RETURN_IF_ERROR(Delete(Repository::NameOf(gid, span)));
      }
    }
    KDB_ASSIGN_OR_RETURN(const std::vector<int64_t> users, repository_.ListUsers());
    for (const int64_t time_ms : users) {
      if (time_ms < oldest_ms) KDB_RETURN_IF_ERROR(Delete(Repository::UsersName(time_ms)));
    }
    return absl::OkStatus();
  }

  // If another prune has just expired a manifest, PruneExpired finds its copy.
  absl::Status NeedPiecesOf(const std::string& name) {
    backuppb::Manifest backup;
    const absl::Status read = repository_.Read(name, &backup);
    if (!read.ok()) return absl::IsNotFound(read) ? absl::OkStatus() : read;
    ForEachPiece(backup, [this](const backuppb::Piece& piece) {
      needed_.insert(Repository::NameOf(piece));
    });
    return absl::OkStatus();
  }

  absl::Status PruneExpired() {
    return repository_.List(Repository::kExpired, [this](const store::Object& object) {
      if (!Repository::IsBackupId(object.name)) return absl::OkStatus();
      const std::string name = Repository::ExpiredName(object.name);
      return IsOld(object) ? Delete(name) : NeedPiecesOf(name);
    });
  }

  absl::Status PrunePieces() {
    return repository_.List(Repository::kPieces, [this](const store::Object& object) {
      const std::string name = fmt::format("{}/{}", Repository::kPieces, object.name);
      return IsOld(object) && !needed_.contains(name) ? Delete(name) : absl::OkStatus();
    });
  }

  // An object that was written since prune began is never old.
  bool IsOld(const store::Object& object) const {
    return object.modified_ms < Before(options_.grace);
  }

  Repository& repository_;
  const int64_t now_ms_;
  const PruneOptions& options_;
  std::set<std::string> needed_;  // pieces
  Pruned pruned_;
  Requests<absl::Status> deletions_{repository_.width()};
};

}  // namespace

absl::StatusOr<Pruned> Prune(Repository& repository, int64_t now_ms, const PruneOptions& options) {
  return Pruner(repository, now_ms, options).Run();
}

}  // namespace kdb::backup
