#include "pkg/snapshot/engine_copy.h"

#include <gtest/gtest.h>

#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/manual.h"
#include "pkg/testing/rocks/stepped_engine.h"

namespace kdb::snapshot {
namespace {

// The copy's blob file is damaged, which shows only when that file is read.
class StagedCopyTest : public ::testing::Test {
 protected:
  StagedCopyTest() {
    const auto batch = engine_->NewBatch();
    batch->Put("large", std::string(100 << 10, 'l'));
    EXPECT_TRUE(engine_->Write(*batch).ok());
    *manifest_.mutable_meta() = CopyEngine(*engine_, "/m/copy").value();
    const storage::FileChecksums checksums = ChecksumsOfCopy(*engine_, "/m/copy").value();
    for (const auto& [name, crc] : checksums) {
      raftpb::SnapshotFile& file = *manifest_.add_files();
      file.set_name(name);
      file.set_crc32c(crc);
      if (!name.ends_with(".blob")) continue;
      EXPECT_TRUE(
          fs_.Open("/m/copy/" + name, OpenMode::kReadWrite).value()->WriteAt(70, "rot").ok());
    }
  }
  absl::Status VerifyAll() {
    Verification verify = VerifyStagedCopy(*engine_, "/m/copy", manifest_);
    for (;;) {
      const absl::StatusOr<bool> last = verify();
      if (!last.ok() || *last) return last.status();
    }
  }

  MemoryFileSystem fs_;
  testing::ManualClock clock_;
  const std::unique_ptr<storage::Engine> engine_ =
      rocks::OpenSteppedEngine(fs_, "/m/state", clock_).value();
  Manifest manifest_;
};

TEST_F(StagedCopyTest, MatchedFilesAreNotReadAgainButTheEntryIsChecked) {
  EXPECT_EQ(VerifyAll(), absl::OkStatus());
  manifest_.mutable_meta()->set_index(7);
  EXPECT_TRUE(absl::IsDataLoss(VerifyAll()));
}

TEST_F(StagedCopyTest, AllIsReadIfTheManifestLacksAChecksum) {
  ASSERT_EQ(manifest_.files_size(), 2);
  for (raftpb::SnapshotFile& file : *manifest_.mutable_files()) {
    file.clear_crc32c();
    EXPECT_TRUE(absl::IsDataLoss(VerifyAll()));
  }
}

}  // namespace
}  // namespace kdb::snapshot
