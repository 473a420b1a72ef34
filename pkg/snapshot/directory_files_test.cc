#include "pkg/snapshot/directory_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::snapshot {
namespace {

class DirectoryFilesTest : public ::testing::Test {
 protected:
  DirectoryFilesTest() {
    for (const std::string name : {"quarantine", "catalog", "log/1.wal", "log/2.spare", "log/end",
                                   "state/LOG", "state/LOCK", "state/7.sst"}) {
      EXPECT_TRUE(CreateDirs(fs_, ParentOf("/d/" + name)).ok());
      EXPECT_TRUE(WriteFileDurably(fs_, "/d/" + name, std::string(10'000, 'x')).ok());
    }
    listing_ = ListDirectory(fs_, "/d").value();
    part_.set_id(listing_.id());
    part_.set_file(3);
    part_.set_bytes(1 << 20);
  }

  MemoryFileSystem fs_;
  Manifest listing_;
  raftpb::SnapshotPart part_;
};

TEST_F(DirectoryFilesTest, ItListsWhatARescueNeeds) {
  std::vector<std::string> paths;
  for (const auto& file : listing_.files()) paths.push_back(PathOfListed(file.name()).value());
  EXPECT_THAT(paths, ::testing::ElementsAre("quarantine", "log/1.wal", "log/end", "state/7.sst"));
  EXPECT_EQ(ReadListed(fs_, "/d", listing_, part_).value(), std::string(10'000, 'x'));
}

TEST_F(DirectoryFilesTest, OtherNamesAndPartsAreRefused) {
  for (const char* name : {"", "birth", "state.", "state...", "state.a/b", "copies.1"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(PathOfListed(name).status())) << name;
  }
  part_.set_file(4);
  EXPECT_TRUE(absl::IsInvalidArgument(ReadListed(fs_, "/d", listing_, part_).status()));
  ASSERT_TRUE(fs_.Remove("/d/log/1.wal").ok());
  EXPECT_TRUE(absl::IsNotFound(ReadListed(fs_, "/d", *ListDirectory(fs_, "/d"), part_).status()));
}

TEST_F(DirectoryFilesTest, ABlockThatCannotBeReadComesAsZeros) {
  // The first read is of the whole part, and the second of its first block.
  fs_.faults().Fail(FsOp::kRead, "7.sst", 0, absl::DataLossError("EIO"), /*count=*/2);
  EXPECT_EQ(ReadListed(fs_, "/d", listing_, part_).value(),
            std::string(4096, '\0') + std::string(10'000 - 4096, 'x'));
}

}  // namespace
}  // namespace kdb::snapshot
