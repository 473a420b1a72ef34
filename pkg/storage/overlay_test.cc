// The memory of an overlay. pkg/testing/engine/engine_contract_test.h tests what it reads.
#include "pkg/storage/overlay.h"

#include <gtest/gtest.h>

#include <string>

#include "pkg/storage/write_buffer_fixture_test.h"

namespace kdb::storage {
namespace {

TEST(OverlayMemoryTest, KeysAndDeletionsCount) {
  const auto engine = NewMemoryEngine();
  Overlay overlay(*engine);
  const Overlay::Meter meter(overlay);
  overlay.Delete(std::string(10'000, 'a'));
  EXPECT_GT(overlay.bytes(), 10'000U);
  const size_t bytes = overlay.bytes();
  overlay.SetSavepoint();
  overlay.Put("b", "1");
  overlay.Put("b", "2");
  EXPECT_EQ(meter.records(), 2U);
  overlay.RollBack();
  EXPECT_EQ(meter.records(), 1U);
  EXPECT_EQ(overlay.bytes(), bytes);
}

TEST_F(WriteBufferTest, ABatchMixesLentAndCopiedChanges) {
  Open(1 << 20);
  ASSERT_TRUE(Put("deleted", "1").ok());
  ASSERT_TRUE(Put("range", "1").ok());
  Overlay overlay(*engine_);
  overlay.DeleteRange("r", "s");
  overlay.Put("lent", std::string(100, 'v'));
  overlay.Put("empty", "");
  overlay.Delete("deleted");
  const std::unique_ptr<WriteBatch> batch = engine_->NewBatch();
  batch->Put(std::string("before"), std::string(50, 'b'));
  overlay.LendTo(*batch);
  batch->Put(std::string("after"), std::string(50, 'a'));
  ASSERT_TRUE(engine_->Write(*batch).ok());
  overlay.Clear();
  EXPECT_EQ(Read(*engine_, "before"), std::string(50, 'b'));
  EXPECT_EQ(Read(*engine_, "lent"), std::string(100, 'v'));
  EXPECT_EQ(Read(*engine_, "empty"), "");
  EXPECT_EQ(Read(*engine_, "deleted"), "(none)");
  EXPECT_EQ(Read(*engine_, "range"), "(none)");
  EXPECT_EQ(Read(*engine_, "after"), std::string(50, 'a'));
}

}  // namespace
}  // namespace kdb::storage
