#include "pkg/rocks/space/reclaimer.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/rocks/env_adapter.h"

namespace kdb::rocks {
namespace {

constexpr std::chrono::seconds kPauseAfterError{10};
// Percent of one thread's time, by DiskRoom::Pressure.
constexpr int kSurveyShare[] = {1, 10, 100};
constexpr int kMergeShare[] = {10, 50, 100};
// Rests shorter than this are saved up, because Step is called only about once a second.
constexpr std::chrono::seconds kShortestRest{1};

uint64_t PropertyOf(rocksdb::DB& db, const std::string& name) {
  uint64_t value = 0;
  db.GetIntProperty(name, &value);
  return value;
}

// Returns the tables' names by level.
std::vector<std::vector<std::string>> NamesOf(const Layout& layout) {
  std::vector<std::vector<std::string>> names;
  for (const std::vector<Table>& level : layout.levels) {
    std::ranges::transform(level, std::back_inserter(names.emplace_back()), &Table::name);
  }
  return names;
}

// Compactions move the values out of this fraction of the blob files, oldest first.
void CollectBlobs(rocksdb::DB& db, double fraction) {
  // The options take effect even if the file that records them cannot be written.
  db.SetOptions({{"enable_blob_garbage_collection", fraction > 0 ? "true" : "false"},
                 {"blob_garbage_collection_age_cutoff", fmt::format("{:.9f}", fraction)}})
      .PermitUncheckedError();
}

}  // namespace

bool Reclaimer::Pace::MayWork(Clock::Duration now, int percent) {
  const Clock::Duration earned = (now - std::exchange(at, now)) * percent / 100;
  const Clock::Duration most = Clock::Duration(kShortestRest) * percent / 100;
  balance = percent == 100 ? most : std::min(balance + earned, most);
  return balance >= Clock::Duration(0);
}

Reclaimer::Reclaimer(Parts parts)
    : parts_(std::move(parts)),
      table_bytes_(parts_.db.GetOptions().target_file_size_base),
      planner_({table_bytes_, parts_.db.GetOptions().max_bytes_for_level_base}),
      surveying_{.at = parts_.clock.Monotonic()},
      merging_(surveying_) {}

void Reclaimer::NoteTombstones(std::string_view first, std::string_view last) {
  MutexLock lock(mu_);
  tombstones_.emplace(first, last);
}

bool Reclaimer::Step() {
  parts_.level0.Adjust();  // another program may have filled or freed the disk
  if (parts_.clock.Monotonic() < retry_at_) return false;
  const absl::StatusOr<bool> more = Work();
  if (more.ok()) return *more;
  parts_.metrics.NoteReclaimError();
  rocksdb::Warn(parts_.db.GetDBOptions().info_log, "cannot reclaim space: %s",
                more.status().ToString().c_str());
  retry_at_ = parts_.clock.Monotonic() + kPauseAfterError;
  return false;
}

absl::StatusOr<bool> Reclaimer::Work() {
  const Clock::Duration start = parts_.clock.Monotonic();
  const DiskRoom room = BesideSnapshot(parts_.room(), state_bytes_, dead_bytes_);
  KDB_ASSIGN_OR_RETURN(const bool can_free, parts_.obsolete.RenewManifest(room.with_reserve));
  // With ample room, obsolete files can wait for the next flush.
  if (room.pressure != DiskRoom::Pressure::kNone) KDB_RETURN_IF_ERROR(parts_.obsolete.Purge());
  if (!can_free) return false;
  const auto pressure = static_cast<size_t>(room.pressure);
  const bool automatic = parts_.level0.automatic();
  const uint64_t horizon = Horizon(room.pressure);
  TakeRequests();
  if (start - overflow_at_ >= overflow_pause_) planner_.ForgetOverflows();
  Layout layout = Layout::Of(parts_.db);
  size_t unsurveyed = 0;
  if (surveying_.MayWork(start, kSurveyShare[pressure])) {
    KDB_ASSIGN_OR_RETURN(unsurveyed,
                         parts_.dead.Survey(parts_.db, layout, parts_.clock, parts_.sizes));
    surveying_.balance -= parts_.clock.Monotonic() - start;
  }
  uint64_t dead = parts_.dead.Annotate(layout, horizon);
  for (const BlobFile& file : layout.blobs) dead += file.garbage;
  state_bytes_ = layout.bytes();
  dead_bytes_ = dead;
  const size_t queued = planner_.Queued(layout);
  parts_.metrics.SetSpace(dead, queued);

  // Without automatic compactions there is room for only one at a time.
  if (!automatic && PropertyOf(parts_.db, rocksdb::DB::Properties::kNumRunningCompactions) > 0) {
    return unsurveyed > 0;
  }
  const Clock::Duration planned = parts_.clock.Monotonic();
  // A state that is mostly dead would make the disk short of room before long.
  const int share = kMergeShare[std::max<size_t>(pressure, dead > layout.bytes() / 2 ? 1 : 0)];
  const bool rests = !merging_.MayWork(planned, queued > 0 ? 100 : share);
  const std::optional<Planner::Job> job = planner_.Next(
      layout,
      {.room = room, .automatic = automatic, .urgent_only = rests || parts_.has_checkpoint()});
  if (!job) return unsurveyed > 0;
  absl::StatusOr<bool> ran = Run(*job, layout);
  if (!rests) merging_.balance -= parts_.clock.Monotonic() - planned;
  return ran;
}

void Reclaimer::TakeRequests() {
  if (queue_all_.exchange(false)) planner_.QueueAll(Layout::Of(parts_.db));
  MutexLock lock(mu_);
  if (auto range = std::exchange(tombstones_, std::nullopt)) {
    planner_.NoteTombstones(*std::move(range));
  }
}

uint64_t Reclaimer::Horizon(DiskRoom::Pressure pressure) {
  using Names = rocksdb::DB::Properties;
  const Clock::Duration now = parts_.clock.Monotonic();
  const uint64_t latest = parts_.db.GetLatestSequenceNumber();
  if (sequences_.empty() || sequences_.back().second != latest) {
    sequences_.emplace_back(now, latest);
  }
  // A record that was dead while room was short gets no grace afterwards either.
  const Clock::Duration grace = pressure == DiskRoom::Pressure::kNone ? kGrace : Clock::Duration(0);
  for (; !sequences_.empty() && now - sequences_.front().first >= grace; sequences_.pop_front()) {
    past_grace_ = sequences_.front().second;
  }
  if (PropertyOf(parts_.db, Names::kNumSnapshots) == 0) return past_grace_;
  return std::min(past_grace_, PropertyOf(parts_.db, Names::kOldestSnapshotSequence));
}

absl::StatusOr<bool> Reclaimer::Run(const Planner::Job& job, const Layout& layout) {
  std::vector<std::string> inputs, outputs;
  for (const Table& table : job.merge.upper) inputs.push_back(table.name);
  rocksdb::CompactionOptions options;
  // RocksDB's own choice fails an assertion for a level above the base.
  const std::vector<rocksdb::CompressionType> types = parts_.db.GetOptions().compression_per_level;
  // Any level can have tables in the densest compression, and those grow in another.
  const bool may_grow =
      job.merge.level <= layout.base_level && job.merge.room_needed() < parts_.room().bytes / 4;
  options.compression = may_grow ? types.front() : types.back();
  options.output_file_size_limit = table_bytes_;
  parts_.cuts.Set(job.cuts);
  if (job.blob_files > 0) {
    const double files = static_cast<double>(job.blob_files) + 0.5;  // RocksDB rounds down
    CollectBlobs(parts_.db, std::min(files / static_cast<double>(layout.blobs.size()), 1.0));
  }
  compacting_ = true;
  const rocksdb::Status status =
      parts_.db.CompactFiles(options, inputs, static_cast<int>(job.merge.level), -1, &outputs);
  compacting_ = false;
  if (job.blob_files > 0) CollectBlobs(parts_.db, 0);
  // An automatic compaction has taken or replaced an input since the plan was made.
  if (status.IsAborted()) return false;
  if (status.IsInvalidArgument() && NamesOf(Layout::Of(parts_.db)) != NamesOf(layout)) return false;
  if (status.IsShutdownInProgress()) return false;
  if (status.IsNoSpace() || status.IsCompactionTooLarge()) {
    planner_.NoteOverflow(job);
    overflow_at_ = parts_.clock.Monotonic();
    overflow_pause_ = std::min<Clock::Duration>(2 * overflow_pause_, std::chrono::minutes(10));
  }
  KDB_RETURN_IF_ERROR(FromRocks(status));
  if (job.splits) {
    for (const std::string& path : outputs) planner_.NoteSplit(NameOfTable(path));
  }
  return true;
}

}  // namespace kdb::rocks
