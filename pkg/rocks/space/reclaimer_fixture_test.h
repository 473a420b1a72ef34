// A Reclaimer on a database in memory, and a model of what that database must hold.
#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "pkg/base/random.h"
#include "pkg/rocks/env_adapter.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/rocks/rocks_readers.h"
#include "pkg/rocks/space/reclaimer.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/manual.h"

namespace kdb::rocks {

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

}  // namespace kdb::rocks
