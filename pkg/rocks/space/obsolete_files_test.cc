#include "pkg/rocks/space/obsolete_files.h"

#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <thread>

#include "pkg/rocks/space/reclaimer_fixture_test.h"

namespace kdb::rocks {
namespace {

class ObsoleteFilesTest : public ReclaimerTest {
 protected:
  absl::Status Resume() {
    return obsolete_->Resume([this] { return db_->Resume(); });
  }
  uint64_t Free() {
    EXPECT_TRUE(fs_.SyncDir("/db").ok());
    return fs_.DiskSpace("/db")->available_bytes;
  }
};

TEST_F(ObsoleteFilesTest, DeletesTheTablesThatAGetUsedDuringTheirCompaction) {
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

TEST_F(ObsoleteFilesTest, ListsTheDirectoryOnlyAfterAChange) {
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
TEST_F(ObsoleteFilesTest, TheDatabaseOpensAfterAFailedSwitchToANewManifest) {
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
TEST_F(ObsoleteFilesTest, KeepsTheTableOfAFailedFlushUntilThereIsANewManifest) {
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

TEST_F(ObsoleteFilesTest, ResumesAfterAManifestErrorThatLeftDeletionsEnabled) {
  const absl::Status full = absl::ResourceExhaustedError("full");
  Put(Key(0), kSmall);
  fs_.faults().Fail(FsOp::kWrite, ".sst", 0, full);
  ASSERT_TRUE(db_->Flush({}).IsNoSpace());
  fs_.faults().Fail(FsOp::kWrite, "MANIFEST", 0, full);
  ASSERT_TRUE(db_->SetOptions({{"report_bg_io_stats", "false"}}).IsNoSpace());
  EXPECT_EQ(Resume(), absl::OkStatus());
  Open(/*with_samples=*/true);
}

TEST_F(ObsoleteFilesTest, DeletionsGoOnAfterEveryKindOfResume) {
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

TEST_F(ObsoleteFilesTest, ASecondResumeDoesNotWaitForTheFirst) {
  absl::Status second;
  const absl::Status first = obsolete_->Resume([&] {
    std::thread([&] { second = Resume(); }).join();
    return db_->Resume();
  });
  EXPECT_EQ(first, absl::OkStatus());
  EXPECT_TRUE(absl::IsUnavailable(second)) << second;
  EXPECT_EQ(Resume(), absl::OkStatus());
}

}  // namespace
}  // namespace kdb::rocks
