#include "pkg/rocks/rocks_engine.h"

#include <fmt/format.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/utilities/checkpoint.h>

#include <atomic>
#include <chrono>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/rocks/engine_metrics.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/file_checksum.h"
#include "pkg/rocks/flush_tracker.h"
#include "pkg/rocks/flusher.h"
#include "pkg/rocks/ingestion.h"
#include "pkg/rocks/manifest_tail.h"
#include "pkg/rocks/rocks_batch.h"
#include "pkg/rocks/rocks_copy.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/rocks/rocks_readers.h"
#include "pkg/rocks/size_book.h"
#include "pkg/rocks/space/level0.h"
#include "pkg/rocks/space/obsolete_files.h"
#include "pkg/rocks/space/reclaimer.h"
#include "pkg/rocks/table_sizes.h"
#include "pkg/rocks/without_counters.h"

namespace kdb::rocks {
namespace {

// RocksDB 7.8 slows down with range tombstones in the memtable (design 2): beyond this many, Write
// starts a flush.
constexpr uint64_t kMaxUnflushedRangeDeletes = 200;
constexpr std::chrono::milliseconds kStallStep{10};
constexpr std::chrono::milliseconds kMaxStall{1000};
constexpr std::chrono::seconds kReclaimEvery{1};
constexpr int kNeverTooMany = 1 << 20;     // memtables
constexpr uint64_t kNoFlush = UINT64_MAX;  // for CreateCheckpoint: its own may wait without end

class RocksEngine final : public storage::Engine {
 public:
  RocksEngine(FileSystem& fs, std::string dir, std::shared_ptr<rocksdb::Env> env,
              rocksdb::Options options, std::shared_ptr<Patience> patience, obs::Registry* metrics,
              std::optional<DiskLimits> disk)
      : fs_(fs),
        dir_(std::move(dir)),
        disk_(disk),
        env_(std::move(env)),
        patience_(std::move(patience)),
        options_(std::move(options)),
        metrics_(std::make_shared<EngineMetrics>(metrics)) {
    options_.env = env_.get();
    write_options_.disableWAL = true;
    if (patience_ == nullptr) return;
    patience_->SetListener(
        [flushes = flushes_](const absl::Status& shortage) { flushes->SetShortage(shortage); });
    options_.max_write_buffer_number = kNeverTooMany;  // Flusher::AwaitMemory waits
  }
  ~RocksEngine() override {
    StopWaiting();
    if (reclaim_thread_ == nullptr) return;
    rocksdb::CancelAllBackgroundWork(db_.get(), /*wait=*/false);
    reclaim_thread_.reset();
  }

  absl::Status Open() {
    rocksdb::Options options = options_;
    options.listeners.push_back(flushes_);
    options.listeners.push_back(metrics_);
    options.listeners.push_back(sizes_);
    options.listeners.push_back(dead_);
    options.sst_partitioner_factory = cuts_;
    options.disable_auto_compactions = true;  // Level0 enables them
    rocksdb::DB* db = nullptr;
    rocksdb::Status status = rocksdb::DB::Open(options, dir_, &db);
    db_.reset(db);
    if (status.ok()) flusher_.emplace(*db, flushes_, /*patient=*/patience_ != nullptr);
    if (status.ok()) status = LoadTables();
    KDB_RETURN_IF_ERROR(FromRocks(status));
    KDB_RETURN_IF_ERROR(RemoveIncomingTable(fs_, dir_));
    metrics_->Refresh(*db);
    const MeasureRoom room = [this] { return Room(); };
    level0_.emplace(*db, options_, room);
    obsolete_.emplace(*db, *flushes_);
    reclaimer_.emplace(Reclaimer::Parts{*db, *dead_, *sizes_, *cuts_, *level0_, *obsolete_,
                                        *metrics_, clock_, room,
                                        [this] { return HasCheckpoint(); }});
    if (!disk_) return absl::OkStatus();
    reclaim_thread_ = NewThreadExecutor("reclaim");
    ReclaimRegularly(*reclaim_thread_);
    return absl::OkStatus();
  }

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    return GetFrom(*db_, {}, key, value);
  }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower,
                                                 std::string_view upper) const override {
    return NewRocksIterator(*db_, rocksdb::ReadOptions(), lower, upper);
  }
  std::unique_ptr<storage::WriteBatch> NewBatch() override { return std::make_unique<Batch>(); }
  std::unique_ptr<storage::Snapshot> NewSnapshot() const override {
    return NewRocksSnapshot(*db_, *level0_, *reclaimer_, read_pool_);
  }
  std::unique_ptr<storage::Snapshot> NewMemorySnapshot() const override {
    return NewRocksMemorySnapshot(*db_, *level0_);
  }

  absl::Status Write(storage::WriteBatch& batch) override {
    auto& changes = static_cast<Batch&>(batch);
    const bool as_table = IsWorthIngesting(changes);
    if (!as_table) changes.CopyBorrowed();
    if (!changes.status().ok()) return FromRocks(changes.status());
    KDB_RETURN_IF_ERROR(CheckAlive());
    KDB_RETURN_IF_ERROR(flusher_->AwaitMemory(*metrics_));
    level0_->BeforeWrite();
    if (level0_->crowded()) AwaitCompaction();
    if (as_table) return WriteAsTable(changes);
    const WithoutCounters uncounted;
    rocksdb::Status status = metrics_->Write(*db_, write_options_, changes.batch());
    if (status.IsNoSpace() && ResumeWhenThereIsRoom()) {
      status = db_->Write(write_options_, &changes.batch());
    }
    // After a compaction that had no room RocksDB refuses, for as long as it is open, the writes
    // that should wait for others or for a flush.
    for (auto waited = kStallStep; status.IsIncomplete() && HasRoom(); waited += kStallStep) {
      if (waited > kMaxStall) break;
      std::this_thread::sleep_for(kStallStep);
      status = db_->Write(write_options_, &changes.batch());
    }
    KDB_RETURN_IF_ERROR(CheckAlive());
    if (status.IsIncomplete()) return absl::ResourceExhaustedError(status.ToString());
    if (!status.ok()) return FromRocks(status);
    sizes_->NoteWrite(db_->GetLatestSequenceNumber(), changes.emptied(), changes.sizes());
    range_deletes_written_ += changes.ranges().size();
    if (UnflushedRangeDeletes() >= kMaxUnflushedRangeDeletes) StartFlush();
    return absl::OkStatus();
  }

  absl::StatusOr<bool> GetPersisted(std::string_view key, std::string* value) const override {
    rocksdb::ReadOptions options;
    options.read_tier = rocksdb::kPersistedTier;
    return GetFrom(*db_, options, key, value);
  }

  absl::Status Flush() override {
    KDB_RETURN_IF_ERROR(CheckAlive());
    level0_->Adjust();
    const uint64_t range_deletes = range_deletes_written_;
    rocksdb::Status status = flusher_->Flush();
    // RocksDB reports a failed flush before it stops, and until then Resume does nothing.
    for (int tries = 0; tries < 2 && status.IsNoSpace() && ResumeWhenThereIsRoom(); ++tries) {
      status = flusher_->Flush();
    }
    KDB_RETURN_IF_ERROR(CheckAlive());
    if (status.ok()) NoteFlushed(range_deletes);
    return FromRocks(status);
  }

  absl::Status Checkpoint(const std::string& dir) override {
    KDB_RETURN_IF_ERROR(Flush());
    rocksdb::Checkpoint* checkpoint = nullptr;
    KDB_RETURN_IF_ERROR(FromRocks(rocksdb::Checkpoint::Create(db_.get(), &checkpoint)));
    std::unique_ptr<rocksdb::Checkpoint> owner(checkpoint);
    KDB_RETURN_IF_ERROR(FromRocks(owner->CreateCheckpoint(dir, kNoFlush)));
    {
      MutexLock lock(mu_);
      checkpoints_.insert(dir);
    }
    // RocksDB syncs the files and `dir`, and renames `dir` into place, but leaves its name
    // unsynced.
    return fs_.SyncDir(ParentOf(dir));
  }

  absl::StatusOr<std::unique_ptr<storage::Copy>> OpenCopy(const std::string& dir) const override {
    rocksdb::DB* db = nullptr;
    KDB_RETURN_IF_ERROR(FromRocks(rocksdb::DB::OpenForReadOnly(options_, dir, &db)));
    return std::make_unique<RocksCopy>(env_, std::unique_ptr<rocksdb::DB>(db));
  }

  uint64_t ApproximateBytes() const override {
    return Property(rocksdb::DB::Properties::kLiveSstFilesSize) +
           Property(rocksdb::DB::Properties::kLiveBlobFileSize) +
           Property(rocksdb::DB::Properties::kCurSizeAllMemTables);
  }
  absl::StatusOr<storage::PartitionSizes> ApproximateSizes() const override {
    return sizes_->Sizes(*db_);
  }
  uint64_t UnflushedRangeDeletes() const override {
    return range_deletes_written_ - range_deletes_flushed_;
  }
  void StartCompaction() override { reclaimer_->QueueAll(); }
  void StopWaiting() override {
    stopping_ = true;
    if (patience_ != nullptr) patience_->Stop();
  }

 private:
  bool is_damaged() const { return !options_.paranoid_checks; }  // see OpenDamagedEngine

  rocksdb::Status LoadTables() {
    rocksdb::TablePropertiesCollection tables;
    rocksdb::Status loaded = db_->GetPropertiesOfAllTables(&tables);
    sizes_->Load(tables);
    dead_->Load(tables);
    return is_damaged() ? rocksdb::Status::OK() : loaded;
  }

  absl::Status WriteAsTable(const Batch& changes) {
    KDB_RETURN_IF_ERROR(Flush());
    // This comes first, or it would also drop the sizes of the new table.
    sizes_->NoteWrite(UINT64_MAX, changes.emptied(), {});
    const rocksdb::Status status = Ingest(changes, *db_, options_, fs_);
    if (status.IsNoSpace()) ResumeWhenThereIsRoom();  // the MANIFEST may have had no room
    level0_->Adjust();
    metrics_->Refresh(*db_);
    return FromRocks(status);
  }

  uint64_t Property(const std::string& name) const {
    uint64_t value = 0;
    db_->GetIntProperty(name, &value);
    return value;
  }

  // Readers meet the range tombstones until the background flush is done, a fraction of a second.
  void StartFlush() {
    rocksdb::FlushOptions options;
    options.wait = false;
    options.allow_write_stall = true;
    const uint64_t range_deletes = range_deletes_written_;
    if (db_->Flush(options).ok()) NoteFlushed(range_deletes);
  }
  void NoteFlushed(uint64_t range_deletes) {
    uint64_t seen = range_deletes_flushed_;
    while (seen < range_deletes &&
           !range_deletes_flushed_.compare_exchange_weak(seen, range_deletes)) {
    }
  }

  // A disk that cannot be measured limits nothing. The owner's watch reports that error.
  DiskRoom Room() const {
    if (!disk_) return {};
    const absl::StatusOr<FileSystem::Space> space = fs_.DiskSpace(dir_);
    return space.ok() ? RoomOn(*space, *disk_) : DiskRoom();
  }
  bool HasCheckpoint() {
    std::set<std::string> dirs;
    {
      MutexLock lock(mu_);
      dirs.swap(checkpoints_);
    }
    std::erase_if(dirs, [&](const std::string& dir) { return !fs_.Exists(dir).value_or(true); });
    MutexLock lock(mu_);
    checkpoints_.merge(dirs);
    return !checkpoints_.empty();
  }
  void ReclaimRegularly(Executor& thread) {
    thread.PostAfter(kReclaimEvery, [this, &thread] {
      Reclaim();
      ReclaimRegularly(thread);
    });
  }
  void Reclaim() {
    reclaiming_ = true;
    patience_->RunJob(
        [this] {
          while (!stopping_ && flushes_->state().broken.ok() && reclaimer_->Step()) {
          }
        },
        /*is_flush=*/false);
    reclaiming_ = false;
  }
  // Waits only while a compaction can bring relief, so deletions always get through.
  void AwaitCompaction() {
    if (!reclaiming_.exchange(true)) reclaim_thread_->Post([this] { Reclaim(); });
    const auto start = std::chrono::steady_clock::now();
    constexpr int kStepsOfPlanning = 20;
    int idle = 0;
    for (auto waited = kStallStep; waited <= kMaxStall && level0_->crowded();
         waited += kStallStep) {
      const bool compacting =
          reclaimer_->compacting() || Property(rocksdb::DB::Properties::kNumRunningCompactions) > 0;
      idle = compacting ? 0 : idle + 1;
      if (idle > (reclaiming_ ? kStepsOfPlanning : 0)) break;
      std::this_thread::sleep_for(kStallStep);
      level0_->BeforeWrite();
    }
    metrics_->NoteStallSince(start);
  }

  // For what waits in memory.
  bool HasRoom() const {
    auto space = fs_.DiskSpace(dir_);
    return space.ok() &&
           space->available_bytes >= Property(rocksdb::DB::Properties::kCurSizeAllMemTables);
  }
  // After a full disk RocksDB refuses writes until it is resumed. Not tried in vain: the flush
  // would only fail again. At the end nobody has time for it.
  bool ResumeWhenThereIsRoom() {
    if (stopping_ || !HasRoom()) return false;
    const auto compacting = [this] { return reclaimer_->compacting(); };
    return obsolete_->Resume([&] { return flusher_->Resume(compacting); }).ok();
  }

  absl::Status CheckAlive() const {
    if (const rocksdb::Status broken = flushes_->state().broken; !broken.ok()) {
      return FromRocks(broken);
    }
    if (!flusher_->stuck()) return absl::OkStatus();
    return absl::AbortedError(
        "RocksDB is stuck waiting for a flush since the disk was full: the database must be "
        "reopened");
  }

  FileSystem& fs_;
  const std::string dir_;
  const std::optional<DiskLimits> disk_;
  const SystemClock clock_;
  const std::shared_ptr<rocksdb::Env> env_;   // shared with copies
  const std::shared_ptr<Patience> patience_;  // shared with the environment; null: nothing waits
  rocksdb::Options options_;
  // Shared with RocksDB, whose interface asks for it.
  const std::shared_ptr<EngineMetrics> metrics_;
  const std::shared_ptr<FlushTracker> flushes_ = std::make_shared<FlushTracker>();
  const std::shared_ptr<SizeBook> sizes_ = std::make_shared<SizeBook>();
  const std::shared_ptr<DeadBytes> dead_ = std::make_shared<DeadBytes>();
  const std::shared_ptr<TableCuts> cuts_ = std::make_shared<TableCuts>();
  rocksdb::WriteOptions write_options_;
  Mutex mu_;
  std::set<std::string> checkpoints_ ABSL_GUARDED_BY(mu_);  // directories that may still exist
  std::atomic<bool> reclaiming_ = false;
  std::atomic<bool> stopping_ = false;
  std::atomic<uint64_t> range_deletes_written_ = 0;
  std::atomic<uint64_t> range_deletes_flushed_ = 0;  // of those written
  std::unique_ptr<rocksdb::DB> db_;
  std::optional<Flusher> flusher_;        // of db_, once that is open
  mutable std::optional<Level0> level0_;  // likewise
  std::optional<ObsoleteFiles> obsolete_;
  mutable std::optional<Reclaimer> reclaimer_;
  mutable ReadPool read_pool_;
  std::unique_ptr<Executor> reclaim_thread_;  // null without disk_
};

}  // namespace

absl::StatusOr<std::unique_ptr<storage::Engine>> OpenRocksEngine(FileSystem& fs,
                                                                 const std::string& dir,
                                                                 const Options& options) {
  auto patience = std::make_shared<Patience>();
  auto env = NewPatientEnv(std::make_shared<EnvAdapter>(fs, patience, options.reads), patience);
  KDB_RETURN_IF_ERROR(CreateDirs(fs, dir));
  rocksdb::Options rocks = RocksOptions(options);
  if (const auto space = fs.DiskSpace(dir); space.ok() && space->total_bytes > 0) {
    rocks = FitToDisk(std::move(rocks), space->total_bytes);
  }
  return OpenRocksEngine(fs, dir, std::move(env), std::move(rocks), std::move(patience),
                         options.metrics, options.disk);
}

absl::StatusOr<std::unique_ptr<storage::Engine>> OpenRocksEngine(
    FileSystem& fs, const std::string& dir, std::shared_ptr<rocksdb::Env> env,
    rocksdb::Options options, std::shared_ptr<Patience> patience, obs::Registry* metrics,
    std::optional<DiskLimits> disk) {
  KDB_RETURN_IF_ERROR(CreateDirs(fs, dir));
  options.table_properties_collector_factories.push_back(NewTableSamplesFactory());
  options.table_properties_collector_factories.push_back(NewTableSizesFactory());
  auto engine = std::make_unique<RocksEngine>(fs, dir, std::move(env), std::move(options),
                                              std::move(patience), metrics, disk);
  absl::Status status = CutTornManifest(fs, dir);
  if (status.ok()) status = engine->Open();
  const std::string context = fmt::format("cannot open the database in {}", dir);
  if (absl::IsDataLoss(status) && !IsDamage(status)) {
    return WithContext(fmt::format("{} (if another process has it open, stop that; otherwise {})",
                                   context, kReplaceMember),
                       status);
  }
  if (!status.ok()) return WithContext(context, status);
  return engine;
}

}  // namespace kdb::rocks
