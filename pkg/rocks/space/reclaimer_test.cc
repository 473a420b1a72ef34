#include "pkg/rocks/space/reclaimer.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "pkg/rocks/space/reclaimer_fixture_test.h"

namespace kdb::rocks {
namespace {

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
  ReadPool pool;
  NewRocksSnapshot(*db_, *level0_, *reclaimer_, pool)->NewIterator({}, {})->SeekToFirst();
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

}  // namespace
}  // namespace kdb::rocks
