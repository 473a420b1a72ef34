#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>

#include <string>

#include "pkg/env/file_system.h"
#include "pkg/rocks/rocks_engine.h"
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

}  // namespace
}  // namespace kdb::rocks
