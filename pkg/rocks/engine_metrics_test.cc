#include "pkg/rocks/engine_metrics.h"

#include <gtest/gtest.h>

#include <future>
#include <memory>

#include "pkg/rocks/rocks_engine.h"
#include "pkg/testing/temporary_directory.h"

namespace kdb::rocks {
namespace {

// Holds compactions back until the test releases them, and signals the start of a stall and the
// end of a compaction.
struct CompactionGate final : rocksdb::EventListener {
  void OnCompactionBegin(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    released.wait();
  }
  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    compacted.set_value();
  }
  void OnStallConditionsChanged(const rocksdb::WriteStallInfo& info) override {
    if (info.condition.cur == rocksdb::WriteStallCondition::kDelayed) stalled.set_value();
  }

  std::promise<void> release, stalled, compacted;
  std::shared_future<void> released = release.get_future();
};

class EngineMetricsTest : public ::testing::Test {
 protected:
  double GaugeOf(const char* name) { return registry_.AddGauge(name, "").Value(); }
  double StallSeconds() {
    return registry_.AddCounter("kdb_rocksdb_write_stall_seconds_total", "").Value();
  }

  const testing::TemporaryDirectory dir_;
  obs::Registry registry_;
};

TEST_F(EngineMetricsTest, ShowsAStallAndTheDebtUntilACompactionEndsThem) {
  const auto metrics = std::make_shared<EngineMetrics>(&registry_);
  const auto gate = std::make_shared<CompactionGate>();
  rocksdb::Options options;
  options.create_if_missing = true;
  options.level0_file_num_compaction_trigger = 2;
  options.level0_slowdown_writes_trigger = 2;
  options.listeners = {metrics, gate};  // called in this order
  rocksdb::DB* opened = nullptr;
  ASSERT_TRUE(rocksdb::DB::Open(options, dir_ / "db", &opened).ok());
  std::unique_ptr<rocksdb::DB> db(opened);
  rocksdb::WriteBatch batch;
  ASSERT_TRUE(batch.Put("key", "value").ok());
  rocksdb::FlushOptions flush;
  flush.allow_write_stall = true;
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(metrics->Write(*db, {}, batch).ok());
    ASSERT_TRUE(db->Flush(flush).ok());
  }

  gate->stalled.get_future().wait();
  EXPECT_EQ(GaugeOf("kdb_rocksdb_write_stall"), 1);
  EXPECT_EQ(GaugeOf("kdb_rocksdb_level0_files"), 2);
  EXPECT_GT(GaugeOf("kdb_rocksdb_compaction_debt_bytes"), 0);
  EXPECT_EQ(StallSeconds(), 0);
  EXPECT_TRUE(metrics->Write(*db, {}, batch).ok());
  EXPECT_GT(StallSeconds(), 0);

  gate->release.set_value();
  gate->compacted.get_future().wait();
  db.reset();  // waits for the compaction's thread
  EXPECT_EQ(GaugeOf("kdb_rocksdb_write_stall"), 0);
  EXPECT_EQ(GaugeOf("kdb_rocksdb_level0_files"), 0);
  EXPECT_EQ(GaugeOf("kdb_rocksdb_compaction_debt_bytes"), 0);
}

TEST_F(EngineMetricsTest, AnEngineExportsTheFilesThatItFindsWhenItOpens) {
  const auto fs = NewPosixFileSystem();
  {
    const auto engine = OpenRocksEngine(*fs, dir_ / "db", Options());
    ASSERT_TRUE(engine.ok()) << engine.status();
    const auto batch = (*engine)->NewBatch();
    batch->Put("key", "value");
    ASSERT_TRUE((*engine)->Write(*batch).ok());
    ASSERT_TRUE((*engine)->Flush().ok());
  }
  const auto engine = OpenRocksEngine(*fs, dir_ / "db", {.metrics = &registry_});
  ASSERT_TRUE(engine.ok()) << engine.status();
  EXPECT_EQ(GaugeOf("kdb_rocksdb_level0_files"), 1);
}

}  // namespace
}  // namespace kdb::rocks
