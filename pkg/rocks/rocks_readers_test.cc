#include <gtest/gtest.h>

#include "pkg/rocks/rocks_engine.h"
#include "pkg/rocks/rocks_options.h"
#include "pkg/testing/temporary_directory.h"

namespace kdb::rocks {
namespace {

class RocksReadersTest : public ::testing::Test {
 protected:
  RocksReadersTest() {
    const auto batch = engine_->NewBatch();
    batch->Put("small", "v");
    batch->Put("large", std::string(kMinBlobBytes, 'v'));
    EXPECT_TRUE(engine_->Write(*batch).ok());
    EXPECT_TRUE(engine_->Flush().ok());
  }

  testing::TemporaryDirectory dir_;
  const std::unique_ptr<FileSystem> fs_ = NewPosixFileSystem();
  const std::unique_ptr<storage::Engine> engine_ = OpenRocksEngine(*fs_, dir_ / "db", {}).value();
};

TEST_F(RocksReadersTest, GetSmallLoadsNoBlobWhetherItsFileIsOpenOrNot) {
  const auto snapshot = engine_->NewSnapshot();
  std::string value;
  for (int i = 0; i < 2; ++i) {
    EXPECT_TRUE(snapshot->GetSmall("small", &value).value());
    EXPECT_TRUE(absl::IsOutOfRange(snapshot->GetSmall("large", &value).status()));
    EXPECT_TRUE(snapshot->Get("large", &value).value());
    EXPECT_EQ(value.size(), kMinBlobBytes);
  }
}

TEST_F(RocksReadersTest, GetSmallRefusesALargeValueBeforeItIsFlushed) {
  const auto batch = engine_->NewBatch();
  batch->Put("new", std::string(kMinBlobBytes, 'v'));
  ASSERT_TRUE(engine_->Write(*batch).ok());
  std::string value;
  EXPECT_TRUE(absl::IsOutOfRange(engine_->NewSnapshot()->GetSmall("new", &value).status()));
}

TEST_F(RocksReadersTest, APrefetchLoadsTheBlocksOfItsKeys) {
  const std::vector<std::string_view> keys = {"a", "b", "c"};
  const auto batch = engine_->NewBatch();
  for (const std::string_view key : keys) batch->Put(key, std::string(20'000, 'v'));
  ASSERT_TRUE(engine_->Write(*batch).ok() && engine_->Flush().ok());
  engine_->NewSnapshot()->Prefetch(std::span(keys).first(2));
  std::string value;
  for (const std::string_view key : keys) {
    EXPECT_EQ(engine_->NewMemorySnapshot()->Get(key, &value).ok(), key != "c") << key;
  }
}

TEST_F(RocksReadersTest, AMemorySnapshotDoesNotIterate) {
  const auto snapshot = engine_->NewMemorySnapshot();
  EXPECT_TRUE(absl::IsOutOfRange(snapshot->NewIterator({}, {})->status()));
}

}  // namespace
}  // namespace kdb::rocks
