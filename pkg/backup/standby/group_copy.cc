#include "pkg/backup/standby/group_copy.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "pkg/backup/standby/copy_memory.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

// Notes of this size hold about 280,000 records with short keys.
constexpr size_t kFullNoteBytes = 32 << 20;

}  // namespace

absl::StatusOr<std::unique_ptr<GroupCopy>> GroupCopy::Open(const StandbyVolume& volume,
                                                           const catalog::Catalog& primary,
                                                           const backuppb::StandbyCopy& stored,
                                                           const ReplayOptions& options) {
  std::unique_ptr<GroupCopy> copy(new GroupCopy(volume, options));
  const std::string& dir = copy->options_.dir = volume.TempPath(std::to_string(stored.gid()));
  const std::string checkpoint = volume.CheckpointPath(stored.checkpoint());
  // An engine would take a missing directory for an empty state.
  KDB_ASSIGN_OR_RETURN(const bool exists, options.fs.Exists(checkpoint));
  if (!exists) return absl::DataLossError(checkpoint + " is missing");
  auto clone = [&]() -> absl::Status {
    KDB_RETURN_IF_ERROR(options.fs.RemoveDir(dir));
    KDB_ASSIGN_OR_RETURN(const auto engine, options.open_engine(checkpoint));
    return engine->Checkpoint(dir);
  };
  KDB_ASSIGN_OR_RETURN(copy->state_, ReplayedGroup::Open(copy->options_, clone));
  const size_t note_bytes = kFullNoteBytes / CopyMemoryDivisor(volume.state().copies_size());
  KDB_ASSIGN_OR_RETURN(copy->applier_, LogApplier::Open(primary, stored.gid(), copy->engine(),
                                                        /*compare_hashes=*/false, /*rules=*/{},
                                                        /*op_memory=*/SIZE_MAX, note_bytes));
  copy->applier_->StartReadsEarly();
  if (options.allow_mismatch) copy->applier_->GoOnAfterDifference();
  return copy;
}

absl::Status GroupCopy::Replay(const backuppb::StandbyCopy& stored, const GroupPoint& group) {
  const uint64_t last = group.mark.index();
  const bool differed = !applier_->difference().ok();
  // The standby already has these slots, so they are not dirty as a whole.
  notes().Start(group.slots);
  notes().Take();
  applier_->Expect({&group.mark, 1});
  KDB_RETURN_IF_ERROR(applier_->Apply({}, last));
  for (const std::string& name : stored.log()) {
    KDB_ASSIGN_OR_RETURN(backuppb::Segment segment, volume_.ReadLog(name));
    KDB_RETURN_IF_ERROR(applier_->Apply(std::move(segment), last));
  }
  if (!differed && !applier_->difference().ok()) {
    options_.logger->warn("group {} differs from what its servers had: {}", stored.gid(),
                          std::string(applier_->difference().message()));
  }
  if (applier_->index() == last) return absl::OkStatus();
  return absl::DataLossError(
      fmt::format("its replay ended at entry {}, not at {}", applier_->index(), last));
}

}  // namespace kdb::backup
