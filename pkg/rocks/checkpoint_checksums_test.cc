#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "pkg/base/crc32c.h"
#include "pkg/rocks/rocks_engine.h"
#include "pkg/testing/temporary_directory.h"

namespace kdb::rocks {
namespace {

TEST(CheckpointChecksumsTest, HasOneForEachTableAndBlobFile) {
  const testing::TemporaryDirectory dir;
  const auto fs = NewPosixFileSystem();
  const auto engine =
      OpenRocksEngine(*fs, dir / "db", {.block_cache_bytes = 4 << 20, .memtable_bytes = 4 << 20})
          .value();
  const auto batch = engine->NewBatch();
  batch->Put("small", "value");
  batch->Put("large", std::string(100 << 10, 'l'));
  ASSERT_TRUE(engine->Write(*batch).ok());
  ASSERT_TRUE(engine->Checkpoint(dir / "copy").ok());

  std::map<std::string, uint32_t> expected;
  const std::vector<std::string> names = fs->List(dir / "copy").value();
  for (const std::string& name : names) {
    if (!name.ends_with(".sst") && !name.ends_with(".blob")) continue;
    expected[name] = ExtendCrc32c(0, ReadFile(*fs, dir / ("copy/" + name)).value());
  }
  EXPECT_GE(expected.size(), 2);
  EXPECT_EQ(engine->OpenCopy(dir / "copy").value()->Checksums().value(), expected);
}

}  // namespace
}  // namespace kdb::rocks
