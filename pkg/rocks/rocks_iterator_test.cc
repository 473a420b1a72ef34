#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>

#include <string>

#include "pkg/base/random.h"
#include "pkg/env/file_system.h"
#include "pkg/rocks/rocks_engine.h"
#include "pkg/storage/overlay.h"
#include "pkg/testing/temporary_directory.h"

namespace kdb::rocks {
namespace {

TEST(RocksIteratorTest, SeeksIntoADeletedRangePassItsRecordsOnce) {
  constexpr int kFirst = 1000, kEnd = 2000;
  const testing::TemporaryDirectory dir;
  const auto fs = NewPosixFileSystem();
  const auto opened = OpenRocksEngine(*fs, dir / "db", Options());
  ASSERT_TRUE(opened.ok()) << opened.status();
  const auto& engine = *opened;
  auto batch = engine->NewBatch();
  for (int i = kFirst; i < kEnd; ++i) batch->Put("b" + std::to_string(i), "");
  batch->DeleteRange("b", "c");
  for (const char* key : {"a", "c", "d"}) batch->Put(key, "");
  ASSERT_TRUE(engine->Write(*batch).ok());

  const auto it = engine->NewIterator({}, {});
  auto seek = [&it](const std::string& key) {
    it->Seek(key);
    return it->Valid() ? std::string(it->key()) : "end";
  };
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  rocksdb::get_perf_context()->Reset();
  for (int i = kFirst; i < kEnd; ++i) ASSERT_EQ(seek("b" + std::to_string(i)), "c");
  EXPECT_LT(rocksdb::get_perf_context()->next_on_memtable_count, 2u * (kEnd - kFirst));

  it->Next();
  EXPECT_EQ(seek("c"), "c");
  EXPECT_EQ(seek("e"), "end");
  EXPECT_EQ(seek("f"), "end");
  EXPECT_EQ(seek("a"), "a");
}

TEST(RocksIteratorTest, AnIteratorThatGivesUpHasMissedNoEarlierKey) {
  const testing::TemporaryDirectory dir;
  const auto fs = NewPosixFileSystem();
  const auto engine = OpenRocksEngine(*fs, dir / "db", Options()).value();
  Random random(1);
  const auto change = [&](auto& writer) {
    for (int i = 0; i < 400; ++i) {
      const uint64_t n = 1000 + random.Next() % 1000;
      random.OneIn(4) ? writer.Put(std::to_string(n), "") : writer.Delete(std::to_string(n));
      if (random.OneIn(100)) writer.DeleteRange(std::to_string(n), std::to_string(n + 9));
    }
  };
  std::unique_ptr<storage::Snapshot> snapshot;
  for (int round = 0; round < 4; ++round) {
    snapshot = engine->NewSnapshot();
    const auto batch = engine->NewBatch();
    change(*batch);
    ASSERT_TRUE(engine->Write(*batch).ok());
  }
  storage::Overlay overlay(*snapshot);
  change(overlay);
  for (const storage::Reader* reader : {snapshot.get(), static_cast<storage::Reader*>(&overlay)}) {
    int given_up = 0;
    for (int from = 1000; from < 2000; ++from) {
      const auto all = reader->NewIterator(std::to_string(from), {});
      const auto some = reader->NewIterator(std::to_string(from), {});
      some->LimitSkips(1 + from % 20);
      for (all->SeekToFirst(), some->SeekToFirst(); some->Valid(); all->Next(), some->Next()) {
        ASSERT_EQ(some->key(), all->key());
      }
      ASSERT_TRUE(some->status().ok());
      if (!all->Valid()) continue;
      ASSERT_LE(some->gave_up_at().value_or("no key"), all->key());
      given_up += some->gave_up_at() > std::to_string(from) ? 1 : 0;
    }
    EXPECT_GT(given_up, 500);
  }
}

}  // namespace
}  // namespace kdb::rocks
