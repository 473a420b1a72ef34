// Batches that are so large that the write buffer gives them straight to the engine below.
#include <gtest/gtest.h>

#include <string>

#include "pkg/base/random.h"
#include "pkg/storage/write_buffer_fixture_test.h"
#include "pkg/testing/engine/contents_test.h"

namespace kdb::storage {
namespace {

class DirectWriteTest : public WriteBufferTest {
 protected:
  static constexpr int kKeys = 30;

  DirectWriteTest() { Open(1 << 20); }

  std::string AnyKey() { return std::to_string(10 + random_.Uniform(kKeys)); }
  // Changes `model` even if the write fails.
  absl::Status WriteRandom(Model& model, bool huge) {
    const std::unique_ptr<WriteBatch> batch = engine_->NewBatch();
    if (huge) {
      batch->SetBorrowing(true);
      batch->Put("filler", filler_);
      batch->SetBorrowing(false);
      batch->Delete("filler");
    }
    for (int i = 0; i < 20; ++i) {
      const std::string key = AnyKey(), other = AnyKey();
      if (random_.OneIn(10)) {
        batch->DeleteRange(key, other);
        if (key < other) model.erase(model.lower_bound(key), model.lower_bound(other));
      } else if (random_.OneIn(4)) {
        batch->Delete(key);
        model.erase(key);
      } else {
        batch->Put(key, model[key] = other);
      }
    }
    return engine_->Write(*batch);
  }
  // These reads use both caches, and fill them.
  static void ExpectShows(const Reader& reader, const Model& model) {
    EXPECT_EQ(Contents(reader), model);
    for (int i = 10; i < 10 + kKeys; ++i) {
      const std::string key = std::to_string(i);
      const bool there = model.contains(key);
      EXPECT_EQ(Read(reader, key), there ? model.at(key) : "(none)");
      EXPECT_EQ(reader.FirstByte(key).value(),
                there ? std::optional(model.at(key)[0]) : std::nullopt);
    }
  }

  Random random_{1};
  const std::string filler_ = std::string(50 << 20, 'v');
};

TEST_F(DirectWriteTest, ReadersAndCachesAgreeWithAModel) {
  Model model;
  for (int round = 0; round < 200 && !HasFailure(); ++round) {
    SCOPED_TRACE(round);
    const Model before = model;
    const std::unique_ptr<Snapshot> snapshot = engine_->NewSnapshot();
    const bool huge = random_.OneIn(2), fails = huge && random_.OneIn(3);
    if (fails) {
      if (random_.OneIn(2)) {
        EXPECT_TRUE(engine_->Flush().ok());
      }
      below_->status = absl::ResourceExhaustedError("disk full");
    }
    EXPECT_EQ(WriteRandom(model, huge).ok(), !fails);
    below_->status = absl::OkStatus();
    if (fails) model = before;
    if (huge && !fails) {
      EXPECT_EQ(Contents(*memory_), model);
    }
    if (random_.OneIn(2)) executor_.Run();
    ExpectShows(*snapshot, before);
    ExpectShows(*engine_, model);
    ExpectShows(*engine_->NewSnapshot(), model);
  }
}

TEST_F(DirectWriteTest, ItIsFlushedWhenTheWriterHasFreedItsBatch) {
  Model model;
  ASSERT_TRUE(WriteRandom(model, /*huge=*/true).ok());
  ASSERT_FALSE(model.empty());
  std::string value;
  EXPECT_TRUE(engine_->GetPersisted(model.begin()->first, &value).value());
}

}  // namespace
}  // namespace kdb::storage
