#include "pkg/rocks/ingestion.h"

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include "pkg/rocks/rocks_engine.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/engine/contents_test.h"

namespace kdb::rocks {
namespace {

using storage::Model;

class IngestionTest : public ::testing::Test {
 protected:
  IngestionTest() { Open(); }

  void Open() {
    auto engine = OpenRocksEngine(fs_, "/db", {.block_cache_bytes = 1 << 20});
    ASSERT_TRUE(engine.ok()) << engine.status();
    engine_ = *std::move(engine);
  }
  void CrashAndOpen() {
    engine_ = nullptr;
    fs_.Crash(random_);
    Open();
  }
  std::string AnyKey() { return "k" + std::to_string(100 + random_.Uniform(200)); }
  // Both kinds of writes change `model` even if they fail.
  absl::Status WriteSmall(Model& model) {
    const auto batch = engine_->NewBatch();
    const std::string key = AnyKey();
    batch->Put(key, model[key] = std::to_string(random_.Uniform(1000)));
    return engine_->Write(*batch);
  }
  absl::Status WriteTable(Model& model) {
    const auto batch = engine_->NewBatch();
    for (uint64_t ranges = random_.Uniform(3); ranges > 0; --ranges) {
      const std::string begin = AnyKey(), end = AnyKey();
      batch->DeleteRange(begin, end);
      if (begin < end) model.erase(model.lower_bound(begin), model.lower_bound(end));
    }
    std::map<std::string, std::optional<std::string>> changes;
    while (changes.size() < 40) changes[AnyKey()] = std::string(30'000, AnyKey().back());
    while (changes.size() < 60) changes.try_emplace(AnyKey());
    batch->SetBorrowing(true);
    for (const auto& [key, value] : changes) {
      value ? batch->Put(key, *value) : batch->Delete(key);
      model.erase(key);
      if (value) model[key] = *value;
    }
    EXPECT_TRUE(IsWorthIngesting(static_cast<Batch&>(*batch)));
    return engine_->Write(*batch);
  }
  static bool Shows(const storage::Reader& reader, const Model& model) {
    Model got;
    for (int i = 100; i < 300; ++i) {
      const std::string key = "k" + std::to_string(i);
      if (std::string value; reader.Get(key, &value).value()) got[key] = value;
    }
    return got == model && storage::Contents(reader) == model;
  }

  Random random_{1};
  std::atomic<int64_t> changes_left_ = 0;  // of the disk, until a crash
  MemoryFileSystem fs_{{.grow_in_order = true}};
  std::unique_ptr<storage::Engine> engine_;
};

TEST(BorrowingBatchTest, OnlyLargeSortedBatchesOfSmallValuesAreIngested) {
  const std::string small(kMinBlobBytes - 1, 'v'), blob(kMinBlobBytes, 'v');
  std::vector<std::string> keys;
  for (int i = 10; i < 50; ++i) keys.push_back(std::to_string(i));
  const auto fill = [&](Batch& batch, const std::string& value) {
    batch.SetBorrowing(true);
    for (const std::string& key : keys) batch.Put(key, value);
  };
  Batch sorted, blobs, after_a_copy;
  fill(sorted, small);
  EXPECT_TRUE(IsWorthIngesting(sorted));
  sorted.Delete(keys.back());
  EXPECT_FALSE(IsWorthIngesting(sorted));
  EXPECT_EQ(sorted.batch().Count(), keys.size() + 1);
  fill(blobs, blob);
  EXPECT_FALSE(IsWorthIngesting(blobs));
  after_a_copy.Put("0", "v");
  fill(after_a_copy, small);
  EXPECT_FALSE(IsWorthIngesting(after_a_copy));
}

TEST_F(IngestionTest, TablesAndSmallWritesKeepTheirOrder) {
  Model model;
  for (int round = 0; round < 12; ++round) {
    SCOPED_TRACE(round);
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(WriteSmall(model).ok());
    const Model before = model;
    auto snapshot = engine_->NewSnapshot();
    ASSERT_TRUE(WriteTable(model).ok());
    EXPECT_TRUE(Shows(*snapshot, before));
    snapshot = nullptr;
    EXPECT_TRUE(Shows(*engine_, model));
    if (round % 3 == 1) engine_->StartCompaction();
    if (round % 4 == 3) CrashAndOpen();
    ASSERT_TRUE(Shows(*engine_, model));
  }
}

TEST_F(IngestionTest, ACrashKeepsAllOfTheTableOrNothing) {
  Model model;
  for (uint64_t calls = 0, done = 0; done == 0; ++calls) {
    SCOPED_TRACE(calls);
    ASSERT_LT(calls, 500U);
    ASSERT_TRUE(WriteSmall(model).ok());
    const Model before = model;
    ASSERT_TRUE(engine_->Flush().ok());
    changes_left_ = static_cast<int64_t>(calls);
    fs_.faults().SetHook([this](FsOp op, const std::string& path) {
      const bool reads = op == FsOp::kRead || op == FsOp::kList || op == FsOp::kStat;
      if (reads || path.ends_with("LOG") || changes_left_-- > 0) return absl::OkStatus();
      return absl::AbortedError("the process has died");
    });
    done = WriteTable(model).ok() ? 1 : 0;
    CrashAndOpen();
    ASSERT_FALSE(HasFatalFailure());
    const Model kept = storage::Contents(*engine_);
    ASSERT_TRUE(kept == model || (done == 0 && kept == before));
    EXPECT_FALSE(fs_.Exists("/db/incoming").value());
    model = kept;
  }
}

TEST_F(IngestionTest, AFullDiskWritesNothingAndALaterTryWorks) {
  for (const char* file : {"incoming", "MANIFEST"}) {
    SCOPED_TRACE(file);
    const Model before = storage::Contents(*engine_);
    Model model = before;
    fs_.faults().Fail(FsOp::kWrite, file, 0, absl::ResourceExhaustedError("disk full"));
    EXPECT_TRUE(absl::IsResourceExhausted(WriteTable(model)));
    EXPECT_TRUE(Shows(*engine_, before));
    EXPECT_FALSE(fs_.Exists("/db/incoming").value());
    model = before;
    ASSERT_TRUE(WriteTable(model).ok());
    CrashAndOpen();
    EXPECT_TRUE(Shows(*engine_, model));
  }
}

TEST_F(IngestionTest, TheDatabaseOpensAfterAnyFailedSyncOfTheManifest) {
  for (uint64_t skip = 0; skip < 2; ++skip) {
    const Model before = storage::Contents(*engine_);
    Model model = before;
    // The disk stays full, so no new MANIFEST follows. All that was written reaches the disk.
    fs_.faults().Fail(FsOp::kSync, "MANIFEST", skip, absl::ResourceExhaustedError("disk full"), 99);
    EXPECT_FALSE(WriteTable(model).ok());
    engine_ = nullptr;
    fs_.faults().Clear();
    Open();
    ASSERT_FALSE(HasFatalFailure());
    EXPECT_TRUE(Shows(*engine_, before) || Shows(*engine_, model));
  }
}

TEST_F(IngestionTest, WithoutHardLinksTheTableIsCopied) {
  fs_.faults().Fail(FsOp::kHardLink, "incoming", 0, absl::PermissionDeniedError("no links"));
  Model model;
  ASSERT_TRUE(WriteTable(model).ok());
  EXPECT_FALSE(fs_.Exists("/db/incoming").value());
  CrashAndOpen();
  EXPECT_TRUE(Shows(*engine_, model));
}

TEST_F(IngestionTest, TheTableHasSizesAndAChecksum) {
  Model model;
  ASSERT_TRUE(WriteTable(model).ok());
  const storage::PartitionSizes sizes = engine_->ApproximateSizes().value();
  EXPECT_GT(std::accumulate(sizes.begin(), sizes.end(), uint64_t{0}), 0U);
  ASSERT_TRUE(engine_->Checkpoint("/copy").ok());
  const std::unique_ptr<storage::Copy> copy = engine_->OpenCopy("/copy").value();
  EXPECT_EQ(copy->Checksums().value().size(), 1U);
  absl::StatusOr<bool> verified = false;
  for (int file = 0; file < 5 && verified.ok() && !*verified; ++file) verified = copy->VerifyNext();
  EXPECT_TRUE(verified.value_or(false)) << verified.status();
  EXPECT_TRUE(Shows(*copy, model));
}

}  // namespace
}  // namespace kdb::rocks
