#include "pkg/backup/rescue/member_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "pkg/backup/rescue/whole_slots.h"
#include "pkg/backup/restore/log_applier.h"
#include "pkg/base/damage.h"
#include "pkg/base/log_trouble.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/datadir/paths.h"
#include "pkg/datadir/quarantine.h"
#include "pkg/kv/loans/ledger.h"
#include "pkg/storage/system_record.h"
#include "pkg/wal/salvaged_log.h"

namespace kdb::backup {
namespace {

backuppb::Segment SegmentOfEntries(const std::vector<raft::Entry>& entries) {
  backuppb::Segment segment;
  for (const raft::Entry& entry : entries) {
    raftpb::Entry& out = *segment.add_entries();
    out.set_index(entry.index);
    out.set_term(entry.term);
    out.set_type(static_cast<uint32_t>(entry.type));
    out.mutable_data()->assign(entry.data.view());
  }
  return segment;
}

// The home may have acknowledged a command whose loan is still open here. 0: not known.
absl::StatusOr<int64_t> ReadWholeUntil(uint64_t gid, const storage::Reader& state) {
  KDB_ASSIGN_OR_RETURN(const storage::SystemRecord system, storage::ReadSystemRecord(state));
  const absl::StatusOr<kv::Locks> locks = kv::ReadLocks(state);
  if (locks.ok() && locks->AffectedSlots().none()) return system.log_time_ms;
  const absl::StatusOr<kv::LoanBook> book = kv::ReadLoanBook(state);
  if (absl::IsDataLoss(book.status())) return 0;
  KDB_RETURN_IF_ERROR(book.status());
  int64_t until_ms = system.log_time_ms;
  for (const auto& [id, loan] : book->loans) {
    if (id.home != gid) until_ms = std::min(until_ms, loan.since_ms);
  }
  return until_ms;
}

class MemberFetch {
 public:
  MemberFetch(const RescueParts& parts, const catalog::Catalog& catalog, const MemberCopy& copy,
              const ReplayOptions& options)
      : parts_(parts), catalog_(catalog), copy_(copy), options_(options) {}

  absl::StatusOr<FetchedCopy> Run() {
    absl::Status status = Fetch();
    log_.reset();
    status.Update(RemoveTree(options_.fs, work_.dir));
    KDB_RETURN_IF_ERROR(status);
    return std::move(result_);
  }

  // The survivor and the dead leader together may have committed entries that it has not applied.
  absl::Status ApplyTail(storage::Engine& engine) {
    if (KDB_MUTANT(tail_ignored)) return absl::OkStatus();
    return Apply(engine, copy_.last_index, /*one_by_one=*/false);
  }

 private:
  static constexpr size_t kLogBytesAtOnce = 4 << 20;

  bool running() const { return copy_.kind == MemberCopy::Kind::kRunning; }

  absl::Status Fetch() {
    FileSystem& fs = options_.fs;
    KDB_RETURN_IF_ERROR(RemoveTree(fs, work_.dir));
    KDB_RETURN_IF_ERROR(CreateDirs(fs, work_.state()));
    KDB_RETURN_IF_ERROR(CreateDirs(fs, work_.log()));
    KDB_ASSIGN_OR_RETURN(const MemberFiles::Downloaded files, files_.Download(work_.dir));
    result_.refusal = files.refusal;
    if (!files.refusal.ok()) return absl::OkStatus();
    checkpoint_index_ = files.index;
    if (files.whole) return OpenCheckpoint();
    // Both of pkg/hashcheck's verdicts have these words, in every release.
    result_.diverged = absl::StrContains(datadir::CheckNotQuarantined(fs, work_.dir).message(),
                                         "on a majority of the members");
    const absl::Status salvaged = Salvage();
    if (absl::IsDataLoss(salvaged)) {
      result_.group = nullptr;
      result_.damage.unusable = std::string(salvaged.message());
    } else {
      KDB_RETURN_IF_ERROR(salvaged);
    }
    if (result_.damage.any() || result_.diverged) KDB_RETURN_IF_ERROR(ReplayWholeLog());
    // No later entry is left to show this loss.
    if (NamesTrouble(datadir::CheckNotQuarantined(fs, work_.dir).ToString(), kLostLogEnd)) {
      result_.damage.cut_short = true;
    }
    return absl::OkStatus();
  }

  absl::Status OpenCheckpoint() {
    auto move_here = [this]() -> absl::Status {
      KDB_RETURN_IF_ERROR(options_.fs.RemoveDir(options_.dir));
      return options_.fs.Rename(work_.state(), options_.dir);
    };
    KDB_ASSIGN_OR_RETURN(result_.group, ReplayedGroup::Open(options_, move_here));
    return ApplyTail(result_.group->engine());
  }

  absl::Status OpenEmpty() {
    result_.group = nullptr;
    KDB_ASSIGN_OR_RETURN(result_.group,
                         ReplayedGroup::Open(options_, [] { return absl::OkStatus(); }));
    return absl::OkStatus();
  }

  // The log is applied to the damaged state itself, up to the first entry that meets the damage.
  // With the damaged slots left out, later entries could have other results in whole ones.
  absl::Status Salvage() {
    const auto& open = parts_.open_damaged ? parts_.open_damaged : options_.open_engine;
    KDB_ASSIGN_OR_RETURN(const std::unique_ptr<storage::Engine> damaged, open(work_.state()));
    KDB_ASSIGN_OR_RETURN(storage::SystemRecord system, storage::ReadSystemRecord(*damaged));
    KDB_ASSIGN_OR_RETURN(const uint64_t last, OpenLog(system));
    const absl::Status applied = ApplyAndDate(*damaged, last, /*one_by_one=*/true);
    if (!absl::IsDataLoss(applied)) KDB_RETURN_IF_ERROR(applied);
    KDB_ASSIGN_OR_RETURN(system, storage::ReadSystemRecord(*damaged));
    if (system.applied_index == 0) return absl::DataLossError("the member has no state");
    KDB_RETURN_IF_ERROR(OpenEmpty());
    KDB_RETURN_IF_ERROR(CheckScratchRoom(damaged->ApproximateBytes(), options_));
    KDB_ASSIGN_OR_RETURN(result_.damage, CopyWholeSlots(*damaged, result_.group->engine()));
    result_.damage.cut_short = system.applied_index < last || (log_ && log_->lost_entries());
    result_.salvaged = true;
    reached_ = system.applied_index;
    return absl::OkStatus();
  }

  // A log that was never cut has all of the state, so the damaged tables are not needed.
  absl::Status ReplayWholeLog() {
    KDB_ASSIGN_OR_RETURN(const uint64_t last, OpenLog({}));
    if (last == 0 || last < reached_) return absl::OkStatus();
    if (running()) {
      const absl::Status first = files_.ReadLog(1, 1).status();
      if (absl::IsOutOfRange(first)) return absl::OkStatus();
      KDB_RETURN_IF_ERROR(first);
    }
    KDB_RETURN_IF_ERROR(OpenEmpty());
    result_.damage = {};
    result_.damage.cut_short = log_ && log_->lost_entries();
    result_.salvaged = result_.diverged = false;
    return ApplyAndDate(result_.group->engine(), last, /*one_by_one=*/false);
  }

  // Returns the last entry that is to be applied to this state.
  absl::StatusOr<uint64_t> OpenLog(const storage::SystemRecord& state) {
    if (running()) return std::max(copy_.last_index, checkpoint_index_);
    KDB_ASSIGN_OR_RETURN(log_, wal::SalvagedLog::Open(options_.fs, work_.log(), state.applied_index,
                                                      state.applied_term));
    KDB_ASSIGN_OR_RETURN(const std::vector<raft::Entry> newest, log_->ReadNewest());
    result_.newest = SegmentOfEntries(newest);
    return std::min(log_->last_index(), copy_.last_index == 0 ? UINT64_MAX : copy_.last_index);
  }

  // Only committed entries say until when the copy has every write.
  absl::Status ApplyAndDate(storage::Engine& engine, uint64_t last, bool one_by_one) {
    if (!running()) {
      const absl::Status applied = Apply(engine, std::min(log_->commit(), last), one_by_one);
      KDB_ASSIGN_OR_RETURN(result_.whole_until_ms, ReadWholeUntil(copy_.gid, engine));
      KDB_RETURN_IF_ERROR(applied);
    }
    return Apply(engine, last, one_by_one);
  }

  absl::StatusOr<backuppb::Segment> ReadLog(uint64_t first, uint64_t last) {
    if (running()) return files_.ReadLog(first, last);
    KDB_ASSIGN_OR_RETURN(const auto entries, log_->Read(first, kLogBytesAtOnce));
    return SegmentOfEntries(entries);
  }

  // An entry that fails takes back those that were applied together with it.
  absl::Status Apply(storage::Engine& engine, uint64_t last, bool one_by_one) {
    KDB_ASSIGN_OR_RETURN(const storage::SystemRecord system, storage::ReadSystemRecord(engine));
    const uint64_t start = system.applied_index;
    if (start >= last) return absl::OkStatus();
    KDB_ASSIGN_OR_RETURN(const auto applier,
                         LogApplier::Open(catalog_, copy_.gid, engine, /*compare_hashes=*/false));
    const std::string activity = fmt::format("replaying the log of group {}", copy_.gid);
    while (applier->index() < last) {
      const uint64_t before = applier->index();
      KDB_ASSIGN_OR_RETURN(backuppb::Segment segment, ReadLog(before + 1, last));
      if (one_by_one) {
        for (raftpb::Entry& entry : *segment.mutable_entries()) {
          backuppb::Segment one;
          *one.add_entries() = std::move(entry);
          KDB_RETURN_IF_ERROR(applier->Apply(std::move(one), last));
        }
      } else {
        KDB_RETURN_IF_ERROR(applier->Apply(std::move(segment), last));
      }
      if (applier->index() == before) {
        return absl::DataLossError(
            fmt::format("its log ends at entry {}, not at {}", before, last));
      }
      options_.progress(activity, applier->index() - start, last - start);
    }
    return absl::OkStatus();
  }

  const RescueParts& parts_;
  const catalog::Catalog& catalog_;
  const MemberCopy& copy_;
  const ReplayOptions& options_;
  const datadir::Paths work_{options_.dir + ".files"};
  MemberFiles files_{parts_, catalog_.cluster_id(), copy_};
  std::optional<wal::SalvagedLog> log_;  // of a directory
  uint64_t checkpoint_index_ = 0;
  uint64_t reached_ = 0;  // the last entry of the salvaged state
  FetchedCopy result_;
};

}  // namespace

absl::StatusOr<FetchedCopy> FetchMemberCopy(const RescueParts& parts,
                                            const catalog::Catalog& catalog, const MemberCopy& copy,
                                            const ReplayOptions& options) {
  absl::StatusOr<FetchedCopy> fetched = MemberFetch(parts, catalog, copy, options).Run();
  if (fetched.ok()) return fetched;
  return WithContext(fmt::format("cannot copy group {} from {}", copy.gid, copy.address),
                     fetched.status());
}

absl::Status CatchUpMemberCopy(const RescueParts& parts, const catalog::Catalog& catalog,
                               const MemberCopy& copy, storage::Engine& state) {
  return MemberFetch(parts, catalog, copy, parts.replay).ApplyTail(state);
}

}  // namespace kdb::backup
