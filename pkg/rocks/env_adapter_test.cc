#include "pkg/rocks/env_adapter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::rocks {
namespace {

// The raft log shares the disk, and waits for what a flush has piled up.
TEST(EnvAdapterTest, SyncsWithinLargeWrites) {
  constexpr uint64_t kMiB = 1 << 20;
  MemoryFileSystem fs;
  EnvAdapter adapter(fs);
  std::unique_ptr<rocksdb::FSWritableFile> file;
  ASSERT_TRUE(adapter.NewWritableFile("/blob", {}, &file, nullptr).ok());
  std::vector<uint64_t> synced_mib;
  fs.faults().SetHook([&](FsOp op, const std::string& path) {
    if (op == FsOp::kSync) synced_mib.push_back(fs.FileSize(path).value() / kMiB);
    return absl::OkStatus();
  });
  EXPECT_TRUE(file->Append(std::string(kMiB, 'a'), {}, nullptr).ok());
  EXPECT_TRUE(file->Append(std::string(9 * kMiB, 'b'), {}, nullptr).ok());
  EXPECT_THAT(synced_mib, ::testing::ElementsAre(4, 8));
  EXPECT_EQ(file->GetFileSize({}, nullptr), 10 * kMiB);
}

TEST(EnvAdapterTest, TheWatchSeesAnUnfinishedReadBesideQuickOnes) {
  using std::chrono::seconds;
  MemoryFileSystem fs;
  ASSERT_TRUE(WriteFileDurably(fs, "/1.sst", "a").ok());
  ReadWatch watch;
  EnvAdapter adapter(fs, std::make_shared<Patience>(), &watch);
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  ASSERT_TRUE(adapter.NewRandomAccessFile("/1.sst", {}, &file, nullptr).ok());
  int now = 0;
  const auto look = [&] {
    const ReadWatch::Read quick(watch);
    return watch.Oldest(seconds(++now)) / seconds(1);
  };
  std::vector<int64_t> ages;
  fs.faults().SetHook([&](FsOp op, const std::string&) {
    if (op == FsOp::kRead) ages = {look(), look(), look()};
    return absl::OkStatus();
  });
  char byte = 0;
  rocksdb::Slice result;
  ASSERT_TRUE(file->Read(0, 1, {}, &result, &byte, nullptr).ok());
  EXPECT_THAT(ages, ::testing::ElementsAre(0, 1, 2));
  EXPECT_EQ(look(), 0);
  EXPECT_EQ(look(), 0);
}

}  // namespace
}  // namespace kdb::rocks
