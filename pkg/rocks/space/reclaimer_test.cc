#include "pkg/rocks/space/reclaimer.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <thread>

#include "pkg/base/random.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/rocks/rocks_readers.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/manual.h"

namespace kdb::rocks {
namespace {

// RocksDB starts no compaction here, so all work happens within Settle.
class ReclaimerTest : public ::testing::Test {
 protected:
  static constexpr size_t kSmall = 500, kLarge = 40'000;

  ReclaimerTest() {
    fs_.SetCapacity(1 << 30);
    Open(/*with_samples=*/true);
  }

  void Open(bool with_samples) {
    reclaimer_.reset();
    obsolete_.reset();
    level0_.reset();
    db_.reset();
    rocksdb::Options options = RocksOptions({.block_cache_bytes = 1 << 20});
    options.env = env_.get();
    options.info_log_level = rocksdb::WARN_LEVEL;
    options.max_manifest_file_size = options.target_file_size_base = 32 << 10;
    options.blob_file_size = options.max_bytes_for_level_base = 128 << 10;
    options.disable_auto_compactions = true;
    options.listeners = {dead_, sizes_, flushes_};
    options.sst_partitioner_factory = cuts_;
    options.table_properties_collector_factories = {NewTableSizesFactory()};
    if (with_samples)
      options.table_properties_collector_factories.push_back(NewTableSamplesFactory());
    rocksdb::DB* db = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(options, "/db", &db).ok());
    db_.reset(db);
    const MeasureRoom room = [this] { return RoomOn(*fs_.DiskSpace("/db"), {.full_percent = 50}); };
    level0_.emplace(*db, options, room);
    obsolete_.emplace(*db, *flushes_);
    reclaimer_.emplace(Reclaimer::Parts{*db, *dead_, *sizes_, *cuts_, *level0_, *obsolete_,
                                        metrics_, clock_, room,
                                        [this] { return has_checkpoint_; }});
    unlogged_.disableWAL = true;
  }
  // Spreads consecutive numbers over the partition.
  static std::string Key(int i, size_t partition = 0) {
    return fmt::format("{}{:05}", storage::RangeOfPartition(partition).first, i * 7919 % 100'003);
  }
  void Put(const std::string& key, size_t bytes) {
    std::string& value = model_[key] = std::string(bytes, 0);
    for (char& c : value) c = static_cast<char>(random_.Next());
    ASSERT_TRUE(db_->Put(unlogged_, key, value).ok());
  }
  void Delete(const std::string& key) {
    model_.erase(key);
    ASSERT_TRUE(db_->Delete(unlogged_, key).ok());
  }
  void Settle() {
    ASSERT_TRUE(db_->Flush({}).ok());
    ASSERT_TRUE(db_->PauseBackgroundWork().ok() && db_->ContinueBackgroundWork().ok());
    for (int steps = 0; reclaimer_->Step(); ++steps) ASSERT_LT(steps, 20'000);
    ASSERT_EQ(registry_.AddCounter("kdb_rocksdb_reclaim_errors_total", "").Value(), 0);
  }
  void SettleAfterGrace() {
    Settle();
    clock_.now += Reclaimer::kGrace;
    Settle();
  }
  // 2 MB of small values. Every 50th key has a large one: 3.2 MB.
  void LoadMixed() {
    for (int i = 0; i < 4000; ++i) Put(Key(i), i % 50 == 0 ? kLarge : kSmall);
    Settle();
    reclaimer_->QueueAll();
    Settle();
  }
  void LeaveFree(uint64_t bytes) {
    ASSERT_TRUE(fs_.SyncDir("/db").ok());  // deleted files count until then
    const FileSystem::Space space = *fs_.DiskSpace("/db");
    fs_.SetCapacity(space.total_bytes - space.available_bytes + bytes);
  }
  absl::Status Resume() {
    return obsolete_->Resume([this] { return db_->Resume(); });
  }
  uint64_t Free() {
    EXPECT_TRUE(fs_.SyncDir("/db").ok());
    return fs_.DiskSpace("/db")->available_bytes;
  }
  double Metric(const std::string& name) {
    return registry_.AddGauge("kdb_rocksdb_" + name, "").Value();
  }
  double Stored() { return static_cast<double>(Layout::Of(*db_).bytes()); }
  void TearDown() override {
    ASSERT_NE(db_, nullptr);
    std::map<std::string, std::string> found;
    const auto it = NewRocksIterator(*db_, {}, {}, {});
    for (it->SeekToFirst(); it->Valid(); it->Next()) found.emplace(it->key(), it->value());
    EXPECT_TRUE(found == model_) << it->status();
  }

  Random random_{7};
  testing::ManualClock clock_;
  MemoryFileSystem fs_;
  const std::unique_ptr<rocksdb::Env> env_ =
      rocksdb::NewCompositeEnv(std::make_shared<EnvAdapter>(fs_));
  obs::Registry registry_;
  EngineMetrics metrics_{&registry_};
  const std::shared_ptr<DeadBytes> dead_ = std::make_shared<DeadBytes>();
  const std::shared_ptr<SizeBook> sizes_ = std::make_shared<SizeBook>();
  const std::shared_ptr<TableCuts> cuts_ = std::make_shared<TableCuts>();
  const std::shared_ptr<FlushTracker> flushes_ = std::make_shared<FlushTracker>();
  rocksdb::WriteOptions unlogged_;
  std::map<std::string, std::string> model_;
  bool has_checkpoint_ = false;
  std::unique_ptr<rocksdb::DB> db_;
  std::optional<Level0> level0_;
  std::optional<ObsoleteFiles> obsolete_;
  std::optional<Reclaimer> reclaimer_;
};

TEST_F(ReclaimerTest, SortedWritesReachTheLastLevelInOneMerge) {
  const std::string system(storage::SystemRecordKey());
  Put(system, 10);
  LoadMixed();
  EXPECT_EQ(Layout::Of(*db_).levels.back().back().first, system);
  for (size_t partition = 1; partition <= Level0Policy::kUsualFiles; ++partition) {
    for (int i = 0; i < 20; ++i) Put(Key(i, partition), kSmall);
    Put(system, 10);
    ASSERT_TRUE(db_->Flush({}).ok());
  }
  ASSERT_TRUE(reclaimer_->Step());
  const Layout layout = Layout::Of(*db_);
  EXPECT_EQ(layout.BytesOf(layout.last_level()), layout.table_bytes());
  // RocksDB would rewrite a table that still has sequence numbers.
  for (const Table& table : layout.levels.back()) EXPECT_EQ(table.last_sequence, 0) << table.name;

  Put(Key(1), kSmall);
  Put(system, 10);
  ASSERT_TRUE(db_->Flush({}).ok());
  EXPECT_FALSE(Layout::Of(*db_).HasSortedWrites());
}

TEST_F(ReclaimerTest, SortedWritesTakeOlderRecordsOfTheLevelsBetweenAlong) {
  LoadMixed();
  Put(Key(0, 1), kSmall);
  Put(Key(0, 9), kSmall);
  ASSERT_TRUE(db_->Flush({}).ok());
  const Layout before = Layout::Of(*db_);
  const int base = static_cast<int>(before.base_level);
  ASSERT_LT(before.base_level, before.last_level());
  ASSERT_TRUE(db_->CompactFiles({}, {before.levels[0].at(0).name}, base).ok());
  Delete(Key(0, 9));
  for (size_t partition = 1; partition <= Level0Policy::kUsualFiles; ++partition) {
    Put(Key(0, partition), 2 * kSmall);
    ASSERT_TRUE(db_->Flush({}).ok());
  }
  ASSERT_TRUE(reclaimer_->Step());
  const Layout after = Layout::Of(*db_);
  EXPECT_EQ(after.BytesOf(after.last_level()), after.table_bytes());
}

TEST(PlannerTest, TheReserveIsNotUsedBesideACheckpoint) {
  const Layout layout{
      .levels = {{{.level = 0, .first = "a", .last = "b", .bytes = 1000, .has_ranges = true}}, {}}};
  Planner planner({.table = 1 << 20, .base_level = 1 << 20});
  Planner::Situation situation{
      .room = {.pressure = DiskRoom::Pressure::kFull, .bytes = 0, .with_reserve = 1 << 30},
      .automatic = false,
      .urgent_only = true};
  EXPECT_FALSE(planner.Next(layout, situation));
  situation.urgent_only = false;
  EXPECT_TRUE(planner.Next(layout, situation));
}

TEST(LayoutTest, TheLargestMergeAllowsForAFlushThatSpansAllKeys) {
  const Layout layout{.levels = {{{.level = 0, .first = "x", .last = "y", .bytes = 1}},
                                 {{.level = 1, .first = "a", .last = "b", .bytes = 10},
                                  {.level = 1, .first = "c", .last = "d", .bytes = 10}},
                                 {}}};
  EXPECT_EQ(layout.LargestMerge(), 21);
}

TEST_F(ReclaimerTest, TheBaseLevelGetsTheFinalCompressionWhileRoomIsShort) {
  const auto base_compresses_like_the_rest = [&] {
    const auto types = db_->GetOptions().compression_per_level;
    return types[1] == types[2];
  };
  LoadMixed();
  Put(Key(1), kSmall);
  Settle();
  EXPECT_FALSE(base_compresses_like_the_rest());
  LeaveFree(4000);
  level0_->Adjust();
  EXPECT_TRUE(base_compresses_like_the_rest());
}

TEST_F(ReclaimerTest, AFewTombstonesOfLargeValuesFreeTheirSpaceAfterTheGrace) {
  LoadMixed();
  EXPECT_EQ(Metric("dead_bytes"), 0);
  for (int i = 0; i < 4000; i += 50) Delete(Key(i));
  Settle();
  EXPECT_NEAR(Metric("dead_bytes"), 3.2e6, 0.1e6);
  SettleAfterGrace();
  EXPECT_LT(Stored(), 3.4e6);
}

TEST_F(ReclaimerTest, DeletionsOnAFullDiskGetNoGraceOnceThereIsRoom) {
  LoadMixed();
  LeaveFree(400'000);
  for (int i = 0; i < 4000; i += 50) Delete(Key(i));
  has_checkpoint_ = true;
  Settle();
  ASSERT_GT(Stored(), 5e6);
  has_checkpoint_ = false;
  LeaveFree(1 << 30);
  Settle();
  EXPECT_LT(Stored(), 3.4e6);
}

TEST(DiskRoomTest, RoomIsShortIfOnlyDeadBytesKeepASnapshotOut) {
  using enum DiskRoom::Pressure;
  EXPECT_EQ(BesideSnapshot({.bytes = 600}, 400, 90).pressure, kNone);
  EXPECT_EQ(BesideSnapshot({.bytes = 550}, 450, 0).pressure, kNone);
  EXPECT_EQ(BesideSnapshot({.bytes = 480}, 520, 90).pressure, kShort);
  EXPECT_EQ(BesideSnapshot({.bytes = 300}, 700, 90).pressure, kNone);  // the live bytes do not fit
  EXPECT_EQ(BesideSnapshot({.pressure = kFull, .bytes = 50}, 950, 900).pressure, kFull);
  EXPECT_EQ(BesideSnapshot({}, 400, 90).pressure, kNone);
}

TEST_F(ReclaimerTest, LittleDeadDataStaysUntilItIsQueued) {
  LoadMixed();
  const double before = Stored();
  for (int i = 0; i < 400; ++i) Delete(Key(i));
  SettleAfterGrace();
  EXPECT_GE(Stored(), before);
  reclaimer_->QueueAll();
  Settle();
  EXPECT_LT(Stored(), 0.92 * before);
  EXPECT_EQ(Metric("dead_bytes"), 0);
  EXPECT_EQ(Metric("reclaim_queued_tables"), 0);
}

TEST_F(ReclaimerTest, AFullDiskIsFreedInPiecesThatFit) {
  LoadMixed();
  const double before = Stored();
  LeaveFree(400'000);
  for (int i = 0; i < 4000; i += 100) Delete(Key(i));
  Settle();
  EXPECT_LT(Stored(), before - 1.4e6);
}

TEST_F(ReclaimerTest, Level0IsCutIntoPiecesAboveTheOnlyLevel) {
  for (int i = 0; i < 220; ++i) Put(Key(i), kSmall);
  Settle();
  reclaimer_->QueueAll();
  Settle();
  ASSERT_EQ(Layout::Of(*db_).base_level, Layout::Of(*db_).last_level());
  LeaveFree(90'000);
  for (int i = 0; i < 110; ++i) Delete(Key(i));
  Settle();
  EXPECT_LT(Stored(), 110'000);
}

TEST_F(ReclaimerTest, AFullDiskRewritesTablesWithoutSamples) {
  Open(/*with_samples=*/false);
  LoadMixed();
  for (int i = 0; i < 4000; i += 50) Delete(Key(i));
  Settle();
  Open(/*with_samples=*/true);
  LeaveFree(400'000);
  Settle();
  EXPECT_LT(Stored(), 3.4e6);
}

TEST_F(ReclaimerTest, ADeletedRangeNeedsNoRoom) {
  for (int i = 0; i < 100; ++i) Put(Key(i) + std::string(2000, 'k'), kSmall);
  LoadMixed();
  LeaveFree(100'000);
  ASSERT_TRUE(db_->DeleteRange(unlogged_, db_->DefaultColumnFamily(), Key(0), "z").ok());
  model_.clear();
  Settle();
  EXPECT_EQ(Stored(), 0);
}

TEST_F(ReclaimerTest, ADeletedRangeOfTablesWithoutSamplesNeedsNoRoom) {
  Open(/*with_samples=*/false);
  LoadMixed();
  Open(/*with_samples=*/true);
  LeaveFree(100'000);
  ASSERT_TRUE(db_->DeleteRange(unlogged_, db_->DefaultColumnFamily(), Key(0), "z").ok());
  model_.clear();
  Settle();
  EXPECT_EQ(Stored(), 0);
}

TEST_F(ReclaimerTest, AFullDiskIsFreedOfKeysThatAreTooLongToSample) {
  LoadMixed();
  const double before = Stored();
  for (int i = 0; i < 50; ++i) Put(Key(i) + std::string(2000, 'k'), kLarge);
  Settle();
  LeaveFree(400'000);
  for (int i = 0; i < 50; ++i) Delete(Key(i) + std::string(2000, 'k'));
  Settle();
  EXPECT_LT(Stored(), before + 500'000);
}

TEST_F(ReclaimerTest, ASnapshotOrACheckpointMakesItWait) {
  LoadMixed();
  LeaveFree(400'000);
  const rocksdb::Snapshot* snapshot = db_->GetSnapshot();
  for (int i = 0; i < 4000; i += 50) Delete(Key(i));
  Settle();
  has_checkpoint_ = true;
  db_->ReleaseSnapshot(snapshot);
  Settle();
  EXPECT_EQ(Layout::Of(*db_).levels[0].size(), 1U);
  has_checkpoint_ = false;
  Settle();
  EXPECT_LT(Stored(), 3.4e6);
}

TEST_F(ReclaimerTest, AReadThatPassesManyTombstonesHasThemDropped) {
  for (int i = 0; i < 11'000; ++i) Delete(Key(i));
  SettleAfterGrace();
  ASSERT_GT(Stored(), 0);
  const RangeDeletes none;
  ReadPool pool;
  NewRocksSnapshot(*db_, none, *level0_, *reclaimer_, pool)->NewIterator({}, {})->SeekToFirst();
  Settle();
  EXPECT_EQ(Stored(), 0);
}

TEST_F(ReclaimerTest, AutomaticCompactionsStopAndWritesWaitWhileLevel0MightNotFit) {
  for (int i = 0; i < 4; ++i) {
    Put(Key(0), 10'000);
    ASSERT_TRUE(db_->Flush({}).ok());
  }
  uint64_t room = 60'000;
  Level0 level0(*db_, RocksOptions({}), [&] { return DiskRoom{.bytes = room}; });
  EXPECT_TRUE(level0.crowded() && db_->GetOptions().disable_auto_compactions);
  room = 600'000;
  level0.Adjust();
  EXPECT_FALSE(level0.crowded() || db_->GetOptions().disable_auto_compactions);
}

TEST_F(ReclaimerTest, SizesLeaveDeadRecordsOut) {
  const size_t cache = storage::PartitionAt(128, 2);
  for (int i = 0; i < 1000; ++i) {
    for (const size_t partition : {size_t{5}, cache}) Put(Key(i, partition), kSmall);
  }
  Settle();
  for (int i = 0; i < 900; ++i) Delete(Key(i, cache));
  Settle();
  EXPECT_GT(sizes_->Sizes(*db_).value()[5], 450'000U);
  EXPECT_LT(sizes_->Sizes(*db_).value()[cache], 200'000U);
}

TEST_F(ReclaimerTest, ChurnOnAFullDiskLosesNothingAndNeverRunsOutOfRoom) {
  LoadMixed();
  LeaveFree(800'000);
  for (int round = 0; round < 20 && !HasFailure(); ++round) {
    for (int n = 0; n < 100; ++n) {
      const auto i = static_cast<int>(random_.Next() % 4000);
      random_.OneIn(5) ? Delete(Key(i)) : Put(Key(i), i % 50 == 0 ? kLarge : kSmall);
    }
    Settle();
  }
}

TEST(PlannerTest, AMergeThatFilledTheDiskIsNotRepeated) {
  const Layout layout{
      .levels = {{{.bytes = 1, .hides = 1000, .drops = 1000}}, {{.level = 1, .bytes = 1000}}}};
  const Planner::Situation full{.room = {DiskRoom::Pressure::kFull, 100, 100}};
  Planner planner({.table = 1000, .base_level = 8000});
  planner.NoteOverflow(planner.Next(layout, full).value());
  EXPECT_FALSE(planner.Next(layout, full).has_value());
  planner.ForgetOverflows();
  EXPECT_TRUE(planner.Next(layout, full).has_value());
}

TEST(PlannerTest, Level0GoesFirstOnlyWhenItHasTooManyFiles) {
  Layout layout{.levels = {std::vector<Table>(8), {{.level = 1, .bytes = 9000}}, {}}};
  Planner planner({.table = 1000, .base_level = 8000});
  EXPECT_EQ(planner.Next(layout, {.automatic = false}).value().merge.level, 2U);
  layout.levels[0].resize(Level0Policy::kMostFiles);
  EXPECT_EQ(planner.Next(layout, {.automatic = false}).value().merge.level, 1U);
}

TEST(PlannerTest, AMergeLeavesHalfOfTheRoomUnlessLevel0HasTooManyFiles) {
  const auto merged_bytes = [](uint64_t files, uint64_t room) {
    Layout layout{.levels = {{}, {}}};
    for (uint64_t n = files; n > 0; --n) {
      layout.levels[0].push_back({.name = std::to_string(n), .number = n, .bytes = 1000});
    }
    Planner planner({.table = 1000, .base_level = 8000});
    const auto job = planner.Next(layout, {.room = {.bytes = room}, .automatic = false});
    return job ? job->merge.bytes() : 0;
  };
  EXPECT_EQ(merged_bytes(8, 10'000), 4000U);
  EXPECT_EQ(merged_bytes(8, 1500), 0U);
  EXPECT_EQ(merged_bytes(Level0Policy::kMostFiles, 1500), 1000U);
}

TEST(PlannerTest, ManySmallBlobFilesAreMerged) {
  Layout layout{.levels = {{}, {{.level = 1, .bytes = 1 << 20, .oldest_blob = 1}}}};
  Planner planner({.table = 64 << 20, .base_level = 512 << 20});
  const auto grow_to = [&](size_t files) {
    while (layout.blobs.size() < files) layout.blobs.push_back({layout.blobs.size() + 1, 50'000});
    return planner.Next(layout, {}).value_or(Planner::Job()).blob_files;
  };
  EXPECT_EQ(grow_to(4000), 0U);
  EXPECT_EQ(grow_to(4005), 4005U);
}

TEST_F(ReclaimerTest, DeletesTheTablesThatAGetUsedDuringTheirCompaction) {
  for (int i = 0; i < 4000; ++i) Put(Key(i), kSmall);
  ASSERT_TRUE(db_->Flush({}).ok());
  std::atomic<bool> compacted = false;
  fs_.faults().SetHook([&](FsOp op, const std::string&) {
    if (op != FsOp::kRead || compacted.exchange(true)) return absl::OkStatus();
    std::thread([this] {
      for (int i = 0; i < 4000; ++i) Delete(Key(i));
      LeaveFree(500'000);
      Settle();
    }).join();
    return absl::OkStatus();
  });
  std::string value;
  EXPECT_TRUE(db_->Get({}, Key(7), &value).ok());
  fs_.faults().Clear();
  ASSERT_EQ(Stored(), 0);

  reclaimer_->Step();
  EXPECT_GT(Free(), 2'000'000);
}

TEST_F(ReclaimerTest, ListsTheDirectoryOnlyAfterAChange) {
  LoadMixed();
  LeaveFree(500'000);
  Settle();
  int listings = 0;
  fs_.faults().SetHook([&](FsOp op, const std::string&) {
    listings += op == FsOp::kList ? 1 : 0;
    return absl::OkStatus();
  });
  reclaimer_->Step();
  fs_.faults().Clear();
  EXPECT_EQ(listings, 0);
}

// The first error closes the MANIFEST. The second error hits the new one, or its CURRENT.
TEST_F(ReclaimerTest, TheDatabaseOpensAfterAFailedSwitchToANewManifest) {
  LoadMixed();
  for (const char* second : {"MANIFEST", ".dbtmp"}) {
    SCOPED_TRACE(second);
    for (const char* file : {"MANIFEST", second}) {
      fs_.faults().Fail(FsOp::kWrite, file, 0, absl::ResourceExhaustedError("full"));
      ASSERT_TRUE(db_->SetOptions({{"report_bg_io_stats", "false"}}).IsNoSpace());
    }
    ASSERT_TRUE(obsolete_->Purge().ok());
    ASSERT_NO_FATAL_FAILURE(Open(/*with_samples=*/true));
  }
}

// The failed write may have reached the disk, so its table must stay while that MANIFEST counts.
TEST_F(ReclaimerTest, KeepsTheTableOfAFailedFlushUntilThereIsANewManifest) {
  for (int i = 0; i < 4000; ++i) Put(Key(i), kSmall);
  fs_.faults().Fail(FsOp::kSync, "MANIFEST", 0, absl::ResourceExhaustedError("full"));
  ASSERT_TRUE(db_->Flush({}).IsNoSpace());
  ASSERT_TRUE(db_->PauseBackgroundWork().ok() && db_->ContinueBackgroundWork().ok());

  LeaveFree(1000);
  EXPECT_FALSE(reclaimer_->Step());
  EXPECT_LE(Free(), 1000);

  LeaveFree(500'000);
  reclaimer_->Step();
  EXPECT_GT(Free(), 2'000'000);
  EXPECT_EQ(Resume(), absl::OkStatus());
}

TEST_F(ReclaimerTest, ResumesAfterAManifestErrorThatLeftDeletionsEnabled) {
  const absl::Status full = absl::ResourceExhaustedError("full");
  Put(Key(0), kSmall);
  fs_.faults().Fail(FsOp::kWrite, ".sst", 0, full);
  ASSERT_TRUE(db_->Flush({}).IsNoSpace());
  fs_.faults().Fail(FsOp::kWrite, "MANIFEST", 0, full);
  ASSERT_TRUE(db_->SetOptions({{"report_bg_io_stats", "false"}}).IsNoSpace());
  EXPECT_EQ(Resume(), absl::OkStatus());
  Open(/*with_samples=*/true);
}

TEST_F(ReclaimerTest, DeletionsGoOnAfterEveryKindOfResume) {
  const absl::Status full = absl::ResourceExhaustedError("full");
  const auto expect_deletions = [this] {
    ASSERT_TRUE(WriteFileDurably(fs_, "/db/000001.sst", "obsolete").ok());
    ASSERT_TRUE(db_->SetOptions({{"report_bg_io_stats", "false"}}).ok());  // a change for Purge
    ASSERT_TRUE(obsolete_->Purge().ok());
    EXPECT_FALSE(*fs_.Exists("/db/000001.sst"));
  };
  EXPECT_EQ(Resume(), absl::OkStatus());  // without an error
  expect_deletions();

  Put(Key(0), kSmall);
  fs_.faults().Fail(FsOp::kWrite, ".sst", 0, full, /*count=*/2);
  ASSERT_TRUE(db_->Flush({}).IsNoSpace());
  EXPECT_TRUE(absl::IsResourceExhausted(Resume()));
  expect_deletions();

  EXPECT_EQ(Resume(), absl::OkStatus());
  expect_deletions();
  EXPECT_EQ(Resume(), absl::OkStatus());  // without an error, but RocksDB 7.8 now recovers anyway
  expect_deletions();

  fs_.faults().Fail(FsOp::kWrite, ".sst", 0, full);
  const std::string table = Layout::Of(*db_).levels[0].at(0).name;
  ASSERT_TRUE(db_->CompactFiles({}, {table}, /*output_level=*/6).IsNoSpace());  // a soft error
  EXPECT_EQ(Resume(), absl::OkStatus());
  expect_deletions();
}

}  // namespace
}  // namespace kdb::rocks
